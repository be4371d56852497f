package command

const (
	inArea    = "O(N+log(M)), N being the number of members near the area and M that of all members"
	unitWords = "<M | KM | FT | MI>"
	areaWords = "<FROMMEMBER member | FROMLONLAT <longitude:double latitude:double>> " +
		"<BYRADIUS radius:double " + unitWords + " | BYBOX width:double height:double " + unitWords + ">"
	orderWords   = " [ASC | DESC]"
	countWords   = " [COUNT count:integer [ANY]]"
	withWords    = " [WITHCOORD] [WITHDIST] [WITHHASH]"
	storeWords   = " [STORE key:key | STOREDIST key:key]"
	allAreasNote = "It also finds members that Redis misses in areas around a pole or across the 180th meridian."
)

const (
	placeWords  = "key longitude:double latitude:double radius:double " + unitWords
	memberWords = "key member radius:double " + unitWords
)

func radiusKeys(from int) []KeySpec {
	return append(OneKey("RO access"),
		KeySpec{Flags: "OW update", Keyword: "STORE", Index: from, Step: 1},
		KeySpec{Flags: "OW update", Keyword: "STOREDIST", Index: from, Step: 1})
}

var geoCommands = []*Spec{
	{
		Name: "geoadd", Arity: -5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("RW update"),
		Since: "3.2.0", Complexity: "O(log(N)) for every member, N being the size of the sorted set",
		Syntax:  "key [NX | XX] [CH] <longitude:double latitude:double member> ...",
		Summary: "Adds members with their positions, or changes their positions.",
	},
	{
		Name: "geodist", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "3.2.0", Complexity: toLogN, Syntax: "key member1 member2 [M | KM | FT | MI]",
		Summary: "Returns the distance between two members.",
	},
	{
		Name: "geohash", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "3.2.0", Complexity: "O(log(N)) for every member, N being the size of the sorted set",
		Syntax:  "key [member ...]",
		Summary: "Returns the positions of members as geohashes, a common format.",
	},
	{
		Name: "geopos", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "3.2.0", Complexity: "O(log(N)) for every member, N being the size of the sorted set",
		Syntax:  "key [member ...]",
		Summary: "Returns the longitudes and latitudes of members.",
	},

	{
		Name: "geosearch", Arity: -7, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "6.2.0", Complexity: inArea, Syntax: "key " + areaWords + orderWords + countWords + withWords,
		Summary: "Returns the members in a circle or a box.", Differences: allAreasNote,
	},
	{
		Name: "geosearchstore", Arity: -8, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs: append(OneKey("OW update"), keyAt(2, "RO access")...),
		Since:    "6.2.0", Complexity: inArea,
		Syntax:  "destination:key source:key " + areaWords + orderWords + countWords + " [STOREDIST]",
		Summary: "Stores the members in a circle or a box in another key.", Differences: allAreasNote,
	},

	// The older forms of GEOSEARCH.
	{
		Name: "georadius", Arity: -6, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: radiusKeys(6),
		findsKeys: optionKeys(6, geoValues),
		Since:     "3.2.0", Complexity: inArea, Syntax: placeWords + withWords + countWords + orderWords + storeWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` argument",
		Summary: "Returns or stores the members in a circle.", Differences: allAreasNote,
	},
	{
		Name: "georadius_ro", Arity: -6, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "3.2.10", Complexity: inArea, Syntax: placeWords + withWords + countWords + orderWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`GEOSEARCH` with the `BYRADIUS` argument",
		Summary: "Returns the members in a circle.", Differences: allAreasNote,
	},
	{
		Name: "georadiusbymember", Arity: -5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: radiusKeys(5),
		findsKeys: optionKeys(5, geoValues),
		Since:     "3.2.0", Complexity: inArea, Syntax: memberWords + withWords + countWords + orderWords + storeWords,
		DeprecatedSince: "6.2.0",
		ReplacedBy:      "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` and `FROMMEMBER` arguments",
		Summary:         "Returns or stores the members in a circle around a member.", Differences: allAreasNote,
	},
	{
		Name: "georadiusbymember_ro", Arity: -5, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "3.2.10", Complexity: inArea, Syntax: memberWords + withWords + countWords + orderWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`GEOSEARCH` with the `BYRADIUS` and `FROMMEMBER` arguments",
		Summary: "Returns the members in a circle around a member.", Differences: allAreasNote,
	},
}
