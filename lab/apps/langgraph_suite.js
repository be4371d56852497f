// What LangGraph's validation suite needs to test its checkpointer for Redis. See langgraph.js.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { createClient } from 'redis';

const url = process.env.REDIS_URL;

export default {
  checkpointerName: '@langchain/langgraph-checkpoint-redis',

  async createCheckpointer() {
    const client = await createClient({ url }).connect();
    await client.flushDb();
    await client.close();
    return RedisSaver.fromUrl(url);
  },

  destroyCheckpointer: (saver) => saver.end(),
};
