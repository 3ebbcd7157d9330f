// answers.mjs OPENAPI-FILE DIRECTORY: compares recorded answers with the document. It fails on any status, header, media type or
// member that is not declared, and if the tests have never seen an operation succeed.
import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import Ajv from 'ajv';
import {readAnswers} from './recording.mjs';

// These belong to HTTP itself, and OpenAPI does not list them.
const FRAMING = ['date', 'connection', 'content-length', 'transfer-encoding', 'content-type'];
// Durable Streams, the tools by address, and the page.
const NOT_DESCRIBED = /^\/(ds\/|tools\/|page\/|stores\/[^/]*$|$)/;
const NOT_JSON = 'is not JSON';

class Description {
  constructor(document) {
    this.document = document;
    this.ajv = new Ajv({strict: false, validateFormats: false});
    this.validators = new Map();
    this.paths = Object.entries(document.paths).map(([path, item]) => [new RegExp(`^${path.replace(/{.*?}/g, '[^/]+')}$`), item]);
    this.replacing = new Set();
    JSON.stringify(document, (key, value) => {
      if (key === 'x-with-parameter')
        Object.keys(value).forEach(name => this.replacing.add(name));
      return value;
    });
  }

  resolve(node) {
    return node?.$ref ? node.$ref.split('/').slice(1).reduce((at, key) => at[key], this.document) : node;
  }

  // Returns a schema for these parameters, without references. The document leaves objects open, so that clients accept the members
  // of later versions; here they are closed.
  close(node, parameters) {
    const schema = this.resolve(node), close = s => this.close(s, parameters);
    const replaced = replacement(schema, parameters);

    if (replaced)
      return close(replaced);

    const {allOf, anyOf, items, properties, ...closed} = schema;

    if (allOf) {
      const parts = allOf.map(close);

      return {...closed, type: 'object', additionalProperties: false, required: [...new Set(parts.flatMap(p => p.required ?? []))],
              properties: Object.assign({}, ...parts.map(p => p.properties))};
    }
    if (anyOf)
      closed.anyOf = anyOf.map(close);
    if (items)
      closed.items = close(items);
    if (properties) {
      closed.properties = Object.fromEntries(Object.entries(properties).map(([name, s]) => [name, close(s)]));
      closed.additionalProperties ??= false;
    }
    return closed;
  }

  // Returns what is wrong with a value, or undefined.
  check(schema, value, parameters = []) {
    const key = JSON.stringify([schema, parameters]);

    if (!this.validators.has(key))
      this.validators.set(key, this.ajv.compile(this.close(schema, parameters)));

    const validate = this.validators.get(key), error = validate(value) ? null : validate.errors[0];

    return error ? `${error.instancePath.replace(/\d+/g, 'N')} ${error.message} ${error.params.additionalProperty ?? ''}`.trim() : undefined;
  }

  checkJson(schema, text, parameters) {
    let value;

    try {
      value = JSON.parse(text);
    } catch {
      return NOT_JSON;
    }
    return this.check(schema, value, parameters);
  }

  *checkHeaders(response, headers) {
    const declared = new Map(Object.entries(response.headers ?? {}).map(([name, h]) => [name.toLowerCase(), this.resolve(h)]));

    for (const [name, text] of headers) {
      const schema = declared.get(name)?.schema;
      const wrong = schema ? this.check(schema, schema.type === 'integer' ? Number(text) : text) : 'is not declared';

      if (wrong && !FRAMING.includes(name))
        yield `header ${name} ${wrong}`;
    }
  }

  *checkBody(response, {headers, body, isWhole}, query) {
    const type = headers.get('content-type'), content = response.content?.[type];
    const parameters = [...this.replacing].filter(name => query.has(name) && query.get(name) !== 'false');

    if (!content) {
      if (type || response.content || body?.length > 0)
        yield `media type ${type} is not declared`;
    } else if (body && content['x-line']) {
      const lines = body.toString().split('\n').slice(0, isWhole ? undefined : -1);
      const values = type === 'text/event-stream' ? lines.filter(l => l.startsWith('data: ')).map(l => l.slice(6)) : lines;

      for (const text of values.filter(Boolean))
        yield* named('line', this.checkJson(content['x-line'], text, parameters));
    } else if (body && /[/+]json$/.test(type)) {
      const wrong = this.checkJson(replacement(content, parameters) ?? content.schema, body.toString(), parameters);

      if (isWhole || wrong !== NOT_JSON)
        yield* named('body', wrong);
    }
  }

  // Returns the operation, which may be undefined, and the differences.
  compare(answer) {
    const [, path, query] = answer.target.match(/^(?:https?:\/\/[^/]*)?(?:\/stores\/[^/?]+(?=\/))?([^?]*)(.*)$/is);
    const method = answer.method === 'HEAD' ? 'get' : answer.method.toLowerCase();
    const operation = this.paths.find(([pattern, item]) => pattern.test(path) && item[method])?.[1][method];
    const response = this.resolve(operation?.responses[answer.status]);

    if (isFromLibrary(answer) || method === 'options' || NOT_DESCRIBED.test(path || '/'))
      return [operation, []];
    if (!operation && answer.status >= 400) // no such path or method
      return [operation, [...this.checkBody(this.document.components.responses.NotFound, answer, new URLSearchParams())]];
    if (!operation)
      return [operation, [`${path} is not declared`]];
    if (!response)
      return [operation, ['status is not declared']];
    return [operation, [...this.checkHeaders(response, answer.headers), ...this.checkBody(response, answer, new URLSearchParams(query))]];
  }
}

const replacement = (node, parameters) => Object.entries(node['x-with-parameter'] ?? {}).find(([name]) => parameters.includes(name))?.[1];
const named = (what, wrong) => wrong ? [`${what} ${wrong}`] : [];

// libmicrohttpd refuses what is not HTTP by itself, before there is a route.
const isFromLibrary = answer => answer.status >= 400 && !answer.headers.has('x-content-type-options');

// One shard of the tests does not reach every operation.
const isWholeSuite = (process.env.SHARD || '1/1') === '1/1';

// Returns each kind of difference once, with a request that shows it.
function differences(document, answers) {
  const description = new Description(document), found = new Map();
  const untried = new Set(isWholeSuite ? Object.values(document.paths).flatMap(Object.values) : []);

  for (const answer of answers) {
    const [operation, wrong] = description.compare(answer);

    if (answer.status < 300)
      untried.delete(operation);
    for (const text of wrong)
      found.set(`${operation?.operationId ?? answer.method} ${answer.status}: ${text}`, `${answer.method} ${answer.target.slice(0, 120)}`);
  }
  return [...[...found].map(([text, request]) => `${text} (${request})`), ...[...untried].map(o => `${o.operationId}: no test succeeds`)].sort();
}

// The comparison itself must notice when a declaration is missing.
function checkRemovals(document, answers) {
  const stream = d => d.paths['/streams/{stream}'];
  const removals = [
    [d => delete stream(d).post.responses[412], /^appendToStream 412: status is not declared/m],
    [d => delete stream(d).get.responses[200].headers.ETag, /^readStream 200: header etag is not declared/m],
    [d => delete stream(d).get.responses[200].content['application/json'], /^readStream 200: media type application.json is not/m],
    [d => delete d.components.schemas.Problem.properties.actual, /^appendToStream 412: body must NOT have additional properties actual/m],
    [d => delete d.components.schemas.Event.properties.data, /^readStream 200: line must NOT have additional properties data/m],
  ];
  const some = answers.filter(a => a.target.startsWith('/streams/') && !(a.body?.length > 4096));

  for (const [remove, expected] of removals) {
    const copy = structuredClone(document);

    remove(copy);
    assert.match(differences(copy, some).join('\n'), expected);
  }
}

const document = JSON.parse(readFileSync(process.argv[2])), answers = readAnswers(process.argv[3]);
const found = differences(document, answers);

if (found.length > 0) {
  console.error(found.join('\n'));
  console.error(`${found.length} differences between ${answers.length} answers and openapi.json; see serve/rest/openapi.c`);
  process.exit(1);
}
assert(answers.length > 0, 'no answers were recorded');
if (isWholeSuite)
  checkRemovals(document, answers);
console.log(`${answers.length} answers agree with openapi.json`);
