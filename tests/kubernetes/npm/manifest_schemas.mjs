// kubernetes-models checks types, enumerations and required fields with the API's JSON schemas, which allow unknown fields.
// The official client drops those when it reads a manifest, so a misspelled one shows as a difference.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { loadAll } from 'js-yaml';
import { ObjectSerializer } from '@kubernetes/client-node/dist/gen/models/ObjectSerializer.js';

async function check(manifest) {
  const { [manifest.kind]: Model } = await import(`kubernetes-models/${manifest.apiVersion}/${manifest.kind}`);
  new Model(manifest).validate();
  const type = `V1${manifest.kind}`;
  const known = ObjectSerializer.serialize(ObjectSerializer.deserialize(manifest, type, ''), type, '');
  assert.deepEqual(JSON.parse(JSON.stringify(known)), manifest);
}

let passed = 0, failed = 0;
for (const file of process.argv.slice(2)) {
  for (const manifest of loadAll(readFileSync(file, 'utf8'))) {
    try {
      await check(manifest);
      passed++;
    } catch (error) {
      console.log(`FAILED  ${manifest.kind} ${manifest.metadata?.name}: ${error.message}`);
      failed++;
    }
  }
}
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed > 0 || passed === 0 ? 1 : 0;
