// The conformance suite of Durable Streams, against $DS_URL. The script `run` says which of its tests run.
import { runConformanceTests } from '@durable-streams/server-conformance-tests';
import fc from 'fast-check';

fc.configureGlobal({ seed: 1 });
runConformanceTests({ baseUrl: process.env.DS_URL, subscriptions: true });
