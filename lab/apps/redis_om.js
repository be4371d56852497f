// A catalogue of products with Redis OM, as JSON documents and as hashes. Each product is searched at
// another node as soon as it is saved.
import { Client, Repository, Schema } from 'redis-om';
import { check, halfway, logError, otherUrl, sleep, url } from './program.js';

// Redis OM needs the version of node-redis that it brings along, so it opens the connections.
const [client, otherClient] = await Promise.all([url, otherUrl].map((address) => new Client().open(address)));
for (const each of [client, otherClient]) each.redis.on('error', logError);

async function insist(call) {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      logError(error);
      await sleep(100);
    }
  }
}

const fields = {
  name: { type: 'text' },
  colour: { type: 'string' },
  price: { type: 'number', sortable: true },
  shop: { type: 'point' },
};
const catalogues = ['JSON', 'HASH'].map((kind) => {
  const schema = new Schema(`product-${kind}`, fields, { dataStructure: kind });
  return { kind, here: new Repository(schema, client), there: new Repository(schema, otherClient), found: 0 };
});
for (const { here } of catalogues) await here.createIndex();

const products = 60;
for (let i = 0; i < products; i++) {
  if (i === products / 3) halfway();
  const product = {
    name: i % 2 ? 'running shoes' : 'a warm hat',
    colour: ['red', 'green', 'dark blue'][i % 3],
    price: i,
    shop: { longitude: i < 10 ? 13.4 : 2.35, latitude: 50 },
  };
  for (const catalogue of catalogues) {
    await insist(() => catalogue.here.save(`${i}`, product));
    catalogue.found += await insist(() => catalogue.there.search().where('price').equals(i).count());
  }
  await sleep(20);
}

for (const { kind, here, found } of catalogues) {
  check(`${kind}: a saved product is found at once`, found === products, `${found} of ${products}`);
  const all = await here.search().all();
  check(`${kind}: nothing is missing`, all.length === products, `${all.length} of ${products}`);
  const shoes = here.search().where('name').matches('run').and('colour').equals('dark blue');
  const prices = (await shoes.sortDescending('price').page(0, 3)).map((product) => product.price).join();
  check(`${kind}: words and tags, sorted`, prices === '59,53,47', prices);
  await here.remove('0');
  const near = await here.search().where('shop').inRadius((circle) => circle.origin(13.41, 50).radius(5).km).count();
  check(`${kind}: a radius, after a removal`, near === 9, `${near} products`);
}

await client.close();
await otherClient.close();
