// sigstore_peer.mjs VERIFIER_KEY FILE...: prints the inclusion proofs that @sigstore/verify accepts. It knows no consistency proofs.
import { createHash, createPublicKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { verifyCheckpoint } from '@sigstore/verify/dist/tlog/checkpoint.js';
import { verifyMerkleInclusion } from '@sigstore/verify/dist/tlog/merkle.js';

const bytes = (text) => Buffer.from(text, 'base64');
const [, baseURL, id, key] = process.argv[2].match(/^(.*?)\+(.*?)\+(.*)$/);
const publicKey = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: bytes(key).subarray(1).toString('base64url') } });

for (const file of process.argv.slice(3)) {
    const [, path, envelope] = readFileSync(file, 'utf8').match(/^(.*?)\n\n(.*)$/s);
    const [, extraLine, index, ...hashes] = path.split('\n');
    const extra = bytes(extraLine.split(' ')[1]);
    const entry = {
        canonicalizedBody: Buffer.concat([createHash('sha256').update(extra.subarray(16)).digest(), extra.subarray(0, 16)]),
        inclusionProof: { logIndex: index.split(' ')[1], hashes: hashes.map(bytes), checkpoint: { envelope } },
    };
    try {
        verifyMerkleInclusion(entry, verifyCheckpoint(entry, [{ baseURL, publicKey, logID: Buffer.from(id, 'hex') }]));
        console.log(file);
    } catch (error) {
        if (error.code !== 'TLOG_INCLUSION_PROOF_ERROR') throw error;
    }
}
