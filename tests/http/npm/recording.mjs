// recording.mjs: finds the requests and their answers in the files that tests/faults/programs/recordshim.c writes.
import {readFileSync, readdirSync} from 'node:fs';
import {join} from 'node:path';

// Returns what each connection has received and sent.
function connectionsOf(file) {
  const bytes = readFileSync(file), connections = new Map();

  for (let at = 0, end; (end = bytes.indexOf('\n', at)) >= 0;) {
    const [socket, direction, length] = bytes.toString('latin1', at, end).split(' ');

    if (!connections.has(socket))
      connections.set(socket, {'<': [], '>': []});
    at = end + 1 + Number(length);
    connections.get(socket)[direction].push(bytes.subarray(end + 1, at));
  }
  return [...connections.values()].map(c => [new Messages(Buffer.concat(c['<'])), new Messages(Buffer.concat(c['>']))]);
}

// One direction of a connection. It may end anywhere, and tests also send what is not HTTP.
class Messages {
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
  }

  take(length) {
    const part = this.bytes.subarray(this.at, this.at + length);

    this.at += part.length;
    return part;
  }

  // Returns null at the end.
  line() {
    const end = this.bytes.indexOf('\n', this.at);

    return end < 0 ? null : this.take(end + 1 - this.at).toString('latin1').trimEnd();
  }

  // Returns the words of the first line and the headers, whose names are in lower case; null at the end.
  head() {
    const headers = new Map();
    let first, line;

    while ((first = this.line()) === '');
    while ((line = this.line())) {
      const colon = line.indexOf(':');

      headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
    }
    return first === null ? null : {words: first.split(' '), headers, isWhole: line !== null};
  }

  // `otherwise` is the length if the headers do not give one.
  body(headers, otherwise) {
    const chunks = [];
    let size;

    if (!headers.has('transfer-encoding')) {
      const length = headers.has('content-length') ? parseInt(headers.get('content-length')) || 0 : otherwise;
      const body = this.take(length);

      return {body, isWhole: body.length === length};
    }
    while ((size = parseInt(this.line(), 16)) > 0) {
      chunks.push(this.take(size));
      this.line();
    }
    while (size === 0 && this.line());
    return {body: Buffer.concat(chunks), isWhole: size === 0};
  }
}

function* exchangesOf(requests, answers) {
  for (let request, answer; (request = requests.head()) && /^[A-Z]+$/.test(request.words[0]);) {
    const [method, target = ''] = request.words;

    requests.body(request.headers, 0);
    while ((answer = answers.head())?.words[1] === '100');
    if (!answer?.isWhole)
      return;

    const status = answer.words[1], hasBody = method !== 'HEAD' && status !== '204' && status !== '304';
    const content = hasBody ? answers.body(answer.headers, Infinity) : {body: null, isWhole: true};

    yield {method, target, status, headers: answer.headers, ...content};
  }
}

// Returns {method, target, status, headers, body, isWhole} for each answer. The body is null if the answer cannot have one.
// An answer that ends with its connection does not count as whole. Connections with TLS cannot be read, and are left out.
export function readAnswers(directory) {
  return readdirSync(directory).flatMap(name => connectionsOf(join(directory, name))).flatMap(c => [...exchangesOf(...c)]);
}
