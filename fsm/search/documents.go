package search

import (
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// The commands of RediSearch 1 on single documents, which redis-py still sends. They see only keys that the index
// covers, because the rights of the user are checked only for those.

func getDocuments(c Call) {
	d := existing(c, errUnknownIndex)
	c.RefuseIf(d.IsJSON, schema.Unsupported("FT.MGET for JSON documents"))
	x, keys := c.Indexes().Open(d), c.Args()[2:]
	c.Array(len(keys))
	for _, key := range keys {
		document := x.Member(key)
		if document == nil {
			c.Null()
			continue
		}
		content := (&hit{request: &request{Call: c, definition: d}, document: document}).content()
		c.Array(2 * len(content)) // it is no map in RESP3 either
		for _, field := range content {
			c.Bulk(field.name)
			replyValue(c, field.value)
		}
	}
}

func deleteDocument(c Call) {
	d, key, a := existing(c, errUnknownIndex), c.Args()[2], argsFrom(c, 3)
	a.Option("DD") // the key is deleted without it too, as in Redis
	c.RefuseIf(a.HasMore(), "Unknown argument")
	c.RefuseIf(!c.MayDelete(d.Prefixes), resp.ErrNoPermKey)
	if c.Indexes().Open(d).Member(key) == nil {
		c.Int(0)
		return
	}
	c.Delete(key)
	c.Int(1)
}
