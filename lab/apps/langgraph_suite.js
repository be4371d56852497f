// LangGraph's validation suite with its checkpointer for Redis. langgraph.js gives this file to vitest,
// because the suite's own command does not start.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { createClient } from 'redis';
import { url } from './program.js';

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',

  async createCheckpointer() {
    const client = await createClient({ url }).connect();
    await client.flushDb();
    await client.close();
    return RedisSaver.fromUrl(url);
  },

  destroyCheckpointer: (saver) => saver.end(),
});
