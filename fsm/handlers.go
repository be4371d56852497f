package fsm

import (
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/fsm/types/bitmap"
	"redoubt/fsm/types/hll"
)

// handler executes a command of the class Read or Write. The number of its arguments was checked.
type handler func(*call)

// handlerByNumber has the handler of each row at its Spec.Number. So no command is looked up by its name.
var handlerByNumber = byNumber(handlerByName)

func byNumber(byName map[string]handler) (list []handler) {
	registry.Commands.Each(func(s *command.Spec) { list = append(list, byName[s.Name]) })
	for _, t := range registry.Types {
		for _, c := range t.Commands {
			list[registry.Commands.Lookup([]byte(c.Name)).Number()] = registeredHandler(t, c.Run)
		}
	}
	for _, c := range search.Commands() {
		if c.Run != nil {
			list[registry.Commands.Lookup([]byte(c.Name)).Number()] = searchHandler(c.Run)
		}
	}
	return list
}

// handlerByName binds the rows of package command to their functions.
var handlerByName = map[string]handler{
	// command/table_acl.go
	"acl|deluser": deleteUser,
	"acl|dryrun":  dryRun,
	"acl|getuser": getUser,
	"acl|list":    listUsers,
	"acl|setuser": setUser,
	"acl|users":   userNames,

	// command/table_bitmap.go
	"bitcount":    onStrings(bitmap.BitCount),
	"bitfield":    onStrings(bitmap.BitField),
	"bitfield_ro": onStrings(bitmap.BitFieldReadOnly),
	"bitop":       onStrings(bitmap.BitOp),
	"bitpos":      onStrings(bitmap.BitPos),
	"getbit":      onStrings(bitmap.GetBit),
	"setbit":      onStrings(bitmap.SetBit),

	// command/table_cluster.go
	"cluster|countkeysinslot": countKeysInSlot,
	"cluster|getkeysinslot":   getKeysInSlot,

	// command/table_generic.go
	"copy":            copyKey,
	"del":             del,
	"dump":            dump,
	"exists":          exists,
	"expire":          expire,
	"expireat":        expireAt,
	"expiretime":      expireTime,
	"keys":            keys,
	"move":            move,
	"object|encoding": objectEncoding,
	"object|freq":     objectFreq,
	"object|idletime": objectIdleTime,
	"object|refcount": objectRefCount,
	"persist":         persist,
	"pexpire":         pexpire,
	"pexpireat":       pexpireAt,
	"pexpiretime":     pexpireTime,
	"pttl":            pttl,
	"randomkey":       randomKey,
	"rename":          rename,
	"renamenx":        renameNX,
	"restore":         restore,
	"scan":            scan,
	"sort":            sortRW,
	"sort_ro":         sortRO,
	"touch":           touch,
	"ttl":             ttl,
	"type":            typeOf,
	"unlink":          del,

	// command/table_geo.go
	"geoadd":               geoadd,
	"geodist":              geodist,
	"geohash":              geohash,
	"geopos":               geopos,
	"georadius":            georadius,
	"georadius_ro":         georadiusRO,
	"georadiusbymember":    georadiusbymember,
	"georadiusbymember_ro": georadiusbymemberRO,
	"geosearch":            geosearch,
	"geosearchstore":       geosearchstore,

	// command/table_hash.go
	"hdel":         hdel,
	"hexists":      hexists,
	"hexpire":      hexpire,
	"hexpireat":    hexpireAt,
	"hexpiretime":  hexpireTime,
	"hget":         hget,
	"hgetall":      hgetall,
	"hgetdel":      hgetdel,
	"hgetex":       hgetex,
	"hincrby":      hincrby,
	"hincrbyfloat": hincrbyfloat,
	"hkeys":        hkeys,
	"hlen":         hlen,
	"hmget":        hmget,
	"hmset":        hmset,
	"hpersist":     hpersist,
	"hpexpire":     hpexpire,
	"hpexpireat":   hpexpireAt,
	"hpexpiretime": hpexpireTime,
	"hpttl":        hpttl,
	"hrandfield":   hrandfield,
	"hscan":        hscan,
	"hset":         hset,
	"hsetex":       hsetex,
	"hsetnx":       hsetnx,
	"hstrlen":      hstrlen,
	"httl":         httl,
	"hvals":        hvals,

	// command/table_hyperloglog.go
	"pfadd":   onStrings(hll.PFAdd),
	"pfcount": onStrings(hll.PFCount),
	"pfmerge": onStrings(hll.PFMerge),

	// command/table_list.go
	"blmove":     blmove,
	"blmpop":     blmpop,
	"blpop":      blpop,
	"brpop":      brpop,
	"brpoplpush": brpoplpush,
	"lindex":     lindex,
	"linsert":    linsert,
	"llen":       llen,
	"lmove":      lmove,
	"lmpop":      lmpop,
	"lpop":       lpop,
	"lpos":       lpos,
	"lpush":      lpush,
	"lpushx":     lpushx,
	"lrange":     lrange,
	"lrem":       lrem,
	"lset":       lset,
	"ltrim":      ltrim,
	"rpop":       rpop,
	"rpoplpush":  rpoplpush,
	"rpush":      rpush,
	"rpushx":     rpushx,

	// command/table_pubsub.go
	"publish":  publish,
	"spublish": spublish,

	// command/table_redoubt.go
	"redoubt|extend": extendLock,
	"redoubt|import": importCommand,
	"redoubt|lock":   lock,
	"redoubt|once":   once,
	"redoubt|set":    setSettings,
	"redoubt|unlock": unlock,
	"redoubt|users":  loadUsers,

	// command/table_scripting.go
	"eval":             eval,
	"eval_ro":          eval,
	"evalsha":          evalSHA,
	"evalsha_ro":       evalSHA,
	"fcall":            fcall,
	"fcall_ro":         fcall,
	"function|delete":  functionDelete,
	"function|dump":    functionDump,
	"function|flush":   functionFlush,
	"function|kill":    killScript,
	"function|list":    functionList,
	"function|load":    functionLoad,
	"function|restore": functionRestore,
	"function|stats":   functionStats,
	"script|debug":     scriptDebug,
	"script|exists":    scriptExists,
	"script|flush":     scriptFlush,
	"script|kill":      killScript,
	"script|load":      scriptLoad,

	// command/table_server.go
	"dbsize":       dbSize,
	"flushall":     flushAll,
	"flushdb":      flushDB,
	"lolwut":       lolwut,
	"memory|usage": memoryUsage,
	"swapdb":       swapDB,
	"watch":        watch,

	// command/table_set.go
	"sadd":        sadd,
	"scard":       scard,
	"sdiff":       sdiff,
	"sdiffstore":  sdiffstore,
	"sinter":      sinter,
	"sintercard":  sintercard,
	"sinterstore": sinterstore,
	"sismember":   sismember,
	"smembers":    smembers,
	"smismember":  smismember,
	"smove":       smove,
	"spop":        spop,
	"srandmember": srandmember,
	"srem":        srem,
	"sscan":       sscan,
	"sunion":      sunion,
	"sunionstore": sunionstore,

	// command/table_stream.go
	"xack":                  xack,
	"xackdel":               xackDel,
	"xadd":                  xadd,
	"xautoclaim":            xautoclaim,
	"xcfgset":               xcfgSet,
	"xclaim":                xclaim,
	"xdel":                  xdel,
	"xdelex":                xdelEx,
	"xgroup|create":         xgroupCreate,
	"xgroup|createconsumer": xgroupCreateConsumer,
	"xgroup|delconsumer":    xgroupDelConsumer,
	"xgroup|destroy":        xgroupDestroy,
	"xgroup|setid":          xgroupSetID,
	"xinfo|consumers":       xinfoConsumers,
	"xinfo|groups":          xinfoGroups,
	"xinfo|stream":          xinfoStream,
	"xidmprecord":           xidmpRecord,
	"xlen":                  xlen,
	"xnack":                 xnack,
	"xpending":              xpending,
	"xrange":                xrange,
	"xread":                 xread,
	"xreadgroup":            xreadgroup,
	"xrevrange":             xrevrange,
	"xsetid":                xsetid,
	"xtrim":                 xtrim,

	// command/table_string.go
	"append":      appendValue,
	"decr":        decr,
	"decrby":      decrBy,
	"delex":       delEx,
	"delifeq":     delIfEq,
	"digest":      digest,
	"get":         get,
	"getdel":      getDel,
	"getex":       getEx,
	"getrange":    getRange,
	"getset":      getSet,
	"incr":        incr,
	"incrby":      incrBy,
	"incrbyfloat": incrByFloat,
	"increx":      incrEx,
	"lcs":         lcs,
	"mget":        mget,
	"mset":        mset,
	"msetex":      msetEx,
	"msetnx":      msetNX,
	"psetex":      psetEx,
	"set":         set,
	"setex":       setEx,
	"setnx":       setNX,
	"setrange":    setRange,
	"strlen":      strLen,
	"substr":      getRange,

	// command/table_zset.go
	"bzmpop":           bzmpop,
	"bzpopmax":         bzpopmax,
	"bzpopmin":         bzpopmin,
	"zadd":             zadd,
	"zcard":            zcard,
	"zcount":           zcount,
	"zdiff":            zdiff,
	"zdiffstore":       zdiffstore,
	"zincrby":          zincrby,
	"zinter":           zinter,
	"zintercard":       zintercard,
	"zinterstore":      zinterstore,
	"zlexcount":        zlexcount,
	"zmpop":            zmpop,
	"zmscore":          zmscore,
	"zpopmax":          zpopmax,
	"zpopmin":          zpopmin,
	"zrandmember":      zrandmember,
	"zrange":           zrange,
	"zrangebylex":      zrangebylex,
	"zrangebyscore":    zrangebyscore,
	"zrangestore":      zrangestore,
	"zrank":            zrank,
	"zrem":             zrem,
	"zremrangebylex":   zremrangebylex,
	"zremrangebyrank":  zremrangebyrank,
	"zremrangebyscore": zremrangebyscore,
	"zrevrange":        zrevrange,
	"zrevrangebylex":   zrevrangebylex,
	"zrevrangebyscore": zrevrangebyscore,
	"zrevrank":         zrevrank,
	"zscan":            zscan,
	"zscore":           zscore,
	"zunion":           zunion,
	"zunionstore":      zunionstore,
}
