// Tokens by jose, written from docs/building/tokens.md alone.
//
//   jose_peer.mjs verify STORE_URI <TOKEN      checks each link, and prints its id
//   jose_peer.mjs sign KEY_FILE DID STORE_URI  prints a token for reading order-1
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { SignJWT, decodeJwt, importJWK, importPKCS8, jwtVerify } from 'jose';

const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
const idOf = (link) => createHash('sha256').update(link).digest('hex');

function publicKey(did) {
  const number = [...did.slice('did:key:z'.length)].reduce((n, digit) => n * 58n + BigInt(BASE58.indexOf(digit)), 0n);
  const x = Buffer.from(number.toString(16).slice('ed01'.length), 'hex').toString('base64url');
  return importJWK({ kty: 'OKP', crv: 'Ed25519', x }, 'EdDSA');
}

async function verify(audience) {
  const links = readFileSync(0, 'ascii').trim().split('~');
  for (const [n, link] of links.entries()) {
    const { payload } = await jwtVerify(link, await publicKey(decodeJwt(link).iss), { algorithms: ['EdDSA'], audience });
    assert.deepEqual(payload.prf, links.slice(n + 1, n + 2).map(idOf));
    audience = payload.iss;
    console.log(idOf(link));
  }
}

async function sign(keyFile, did, store) {
  const [, pem, rest] = readFileSync(keyFile, 'ascii').match(/^(.*-----)(.*)$/s);
  const proofs = rest.split(/\s+/).filter(Boolean).slice(-1);
  const att = [{ can: 'stream/read', with: `${store}/stream/order-1` }];
  const token = await new SignJWT({ att, prf: proofs.map((proof) => idOf(proof.split('~')[0])) })
    .setProtectedHeader({ alg: 'EdDSA' })
    .setIssuer(did)
    .setAudience(store)
    .setNotBefore('0s')
    .setExpirationTime('15m')
    .sign(await importPKCS8(pem, 'EdDSA'));
  console.log([token, ...proofs].join('~'));
}

await { verify, sign }[process.argv[2]](...process.argv.slice(3));
