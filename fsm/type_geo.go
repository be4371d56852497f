package fsm

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"

	"redoubt/fsm/geo"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The geo commands. The scores of a sorted set are positions on the earth, see package geo.

func geoadd(c *call) {
	var o zaddOptions
	rest := o.parse(c.args[2:])
	c.refuseIf(len(rest) == 0 || len(rest)%3 != 0 || o.nx && o.xx || o.gt || o.lt || o.incr, resp.ErrSyntax)
	members := make([]scoredMember, len(rest)/3)
	for i := range members {
		members[i] = scoredMember{c.parsePoint(rest[3*i], rest[3*i+1]).Score(), rest[3*i+2]}
	}
	c.addMembers(&o, members)
}

func (c *call) parsePoint(longitude, latitude []byte) geo.Point {
	p := geo.Point{Lon: c.floatOr(longitude, resp.ErrNotFloat), Lat: c.floatOr(latitude, resp.ErrNotFloat)}
	if !p.OnMap() {
		c.refuse(resp.InvalidPlace(p.Lon, p.Lat))
	}
	return p
}

func geopos(c *call) { c.placeOfEach((*call).nullArray, c.place) }

func geohash(c *call) { c.placeOfEach((*call).null, func(p geo.Point) { c.bulkString(p.Hash()) }) }

// placeOfEach calls reply for the position of every member among the arguments, or missing if
// there is no such member.
func (c *call) placeOfEach(missing func(*call), reply func(geo.Point)) {
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	c.array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		if score, found := items.Score(member); found {
			reply(geo.At(score))
		} else {
			missing(c)
		}
	}
}

func geodist(c *call) {
	c.refuseIf(len(c.args) > 5, resp.ErrSyntax)
	unit := 1.0
	if len(c.args) == 5 {
		unit = c.parseUnit(c.args[4])
	}
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	a, foundA := items.Score(c.args[2])
	b, foundB := items.Score(c.args[3])
	if foundA && foundB {
		c.distance(geo.Distance(geo.At(a), geo.At(b)) / unit)
	} else {
		c.null()
	}
}

// parseUnit returns the length of a unit in metres.
func (c *call) parseUnit(name []byte) (metres float64) {
	return [...]float64{1, 1000, 0.3048, 1609.34}[c.oneOf(name, resp.ErrUnit, "m", "km", "ft", "mi")]
}

// distance replies a distance with four decimals. It is a string in RESP3, too.
func (c *call) distance(d float64) { c.bulkString(strconv.FormatFloat(d, 'f', 4, 64)) }

func (c *call) place(p geo.Point) {
	c.array(2)
	c.coordinate(p.Lon)
	c.coordinate(p.Lat)
}

func (c *call) coordinate(degrees float64) {
	c.count(2 * doubleSteps)
	text := formatLongDouble(big.NewFloat(degrees))
	if c.proto == 3 {
		c.countReply(len(text))
		c.out = append(append(append(c.out, ','), text...), "\r\n"...)
	} else {
		c.bulk(text)
	}
}

// GEOSEARCH and similar commands. GEORADIUS has the same options, except that the area is given
// by arguments at fixed positions, without names.

func geosearch(c *call) {
	c.searchGeo(c.args[1], c.args[2:], takesArea, &geoSearch{})
}

func geosearchstore(c *call) {
	c.searchGeo(c.args[2], c.args[3:], takesArea|takesDistance, &geoSearch{destination: c.args[1]})
}

func georadius(c *call)           { c.searchRadius("fromlonlat", 2, takesDestination) }
func georadiusRO(c *call)         { c.searchRadius("fromlonlat", 2, 0) }
func georadiusbymember(c *call)   { c.searchRadius("frommember", 1, takesDestination) }
func georadiusbymemberRO(c *call) { c.searchRadius("frommember", 1, 0) }

// searchRadius implements GEORADIUS. The center takes the given number of arguments.
func (c *call) searchRadius(center string, words int, options geoOptions) {
	place, radius := c.args[2:2+words], c.args[2+words:4+words]
	area := slices.Concat([][]byte{[]byte(center)}, place, [][]byte{[]byte("byradius")}, radius)
	c.searchGeo(c.args[1], c.args[4+words:], options, &geoSearch{fixed: area})
}

// geoOptions is the set of options that only some of the commands accept.
type geoOptions int

const (
	takesArea        geoOptions = 1 << iota // FROMMEMBER, FROMLONLAT, BYRADIUS, BYBOX
	takesDestination                        // STORE key, STOREDIST key
	takesDistance                           // STOREDIST
)

// geoSearch contains the arguments of these commands.
type geoSearch struct {
	fixed         [][]byte // options for the area that come from fixed positions
	center, shape string   // the names of the options that defined the area
	area          geo.Area
	unit          float64 // of distances, in metres
	nearestFirst  bool
	farthestFirst bool
	count         int64 // 0: all
	any           bool  // the first members found, not the nearest
	withDistance  bool
	withHash      bool
	withPlace     bool
	destination   []byte // the key for the result; nil: reply the result
	storeDistance bool   // store the distance as the score, not the position
}

// searchGeo finds the members of a sorted set in an area.
func (c *call) searchGeo(key []byte, options [][]byte, allowed geoOptions, s *geoSearch) {
	items := c.lookupItems(key, keyspace.SortedSet)
	s.parse(c, &items, s.fixed, takesArea)
	s.parse(c, &items, options, allowed)
	s.check(c)
	found := s.find(c, &items)
	if s.destination == nil {
		s.reply(c, found)
		return
	}
	result := c.newCollection(keyspace.SortedSet)
	for i := range found {
		score := found[i].score
		if s.storeDistance {
			score = found[i].distance / s.unit
		}
		c.addTo(&result, found[i].member, score)
	}
	event := "georadiusstore"
	if s.fixed == nil {
		event = "geosearchstore"
	}
	c.propagateValue(s.destination, result.complete())
	c.storeItems(s.destination, &result.Record, event)
}

// parse reads options.
func (s *geoSearch) parse(c *call, items *keyspace.Items, args arguments, allowed geoOptions) {
	for len(args) > 0 {
		switch {
		case args.option("withdist", 0):
			s.withDistance = true
		case args.option("withhash", 0):
			s.withHash = true
		case args.option("withcoord", 0):
			s.withPlace = true
		case args.option("any", 0):
			s.any = true
		case args.option("asc", 0):
			s.nearestFirst, s.farthestFirst = true, false
		case args.option("desc", 0):
			s.nearestFirst, s.farthestFirst = false, true
		case allowed&takesDistance != 0 && args.option("storedist", 0):
			s.storeDistance = true
		case allowed&takesDestination != 0 && args.option("store", 1):
			s.destination, s.storeDistance = args.next(), false
		case allowed&takesDestination != 0 && args.option("storedist", 1):
			s.destination, s.storeDistance = args.next(), true
		case args.option("count", 1):
			s.count = c.integer(args.next())
			c.refuseIf(s.count <= 0, resp.ErrCountBelowOne)
		case allowed&takesArea != 0:
			s.areaOption(c, items, &args)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
}

// areaOption reads the center or the shape of the area. There are two options for each of them,
// and a command must have exactly one.
func (s *geoSearch) areaOption(c *call, items *keyspace.Items, args *arguments) {
	switch {
	case s.center != "fromlonlat" && args.option("frommember", 1):
		score, found := items.Score(args.next())
		c.refuseIf(!found && items.Len() > 0, resp.ErrNoCenterMember)
		s.center, s.area.Center = "frommember", geo.At(score)
	case s.center != "frommember" && args.option("fromlonlat", 2):
		s.center, s.area.Center = "fromlonlat", c.parsePoint(args.next(), args.next())
	case s.shape != "bybox" && args.option("byradius", 2):
		radius := c.floatOr(args.next(), resp.ErrRadiusNotFloat)
		c.refuseIf(radius < 0, resp.ErrRadiusNegative)
		s.shape, s.unit = "byradius", c.parseUnit(args.next())
		s.area.Radius = radius * s.unit
	case s.shape != "byradius" && args.option("bybox", 3):
		width, height := c.floatOr(args.next(), resp.ErrWidthNotFloat), c.floatOr(args.next(), resp.ErrHeightNotFloat)
		c.refuseIf(width < 0 || height < 0, resp.ErrBoxNegative)
		s.shape, s.unit = "bybox", c.parseUnit(args.next())
		s.area.Width, s.area.Height = width*s.unit, height*s.unit
	default:
		c.refuse(resp.ErrSyntax)
	}
}

// check refuses the command if required options are missing or options exclude each other.
func (s *geoSearch) check(c *call) {
	switch {
	case s.destination != nil && (s.withDistance || s.withHash || s.withPlace):
		if s.fixed != nil {
			c.refuse(resp.GeoStoreWith("STORE option in GEORADIUS"))
		}
		c.refuse(resp.GeoStoreWith("GEOSEARCHSTORE"))
	case s.center == "":
		c.refuse(resp.GeoOptionMissing(c.args[0], "FROMMEMBER or FROMLONLAT"))
	case s.shape == "":
		c.refuse(resp.GeoOptionMissing(c.args[0], "BYRADIUS and BYBOX"))
	case s.any && s.count == 0:
		c.refuse(resp.ErrAnyWithoutCount)
	}
}

// geoMatch is a member in the area.
type geoMatch struct {
	scoredMember
	distance float64 // from the center, in metres
	number   int     // of the earlier matches
}

const (
	areaSteps     = 50 // the cost of finding the beginning and the end of an area
	geoMatchBytes = 48
)

func (s *geoSearch) find(c *call, items *keyspace.Items) []geoMatch {
	found, matches := topK[geoMatch]{k: int(min(cmp.Or(s.count, math.MaxInt), math.MaxInt)), compare: s.compare}, 0
	found.poll = c.poll
	found.bytesOf = func(m geoMatch) int { return len(m.member) }
	mayBeCold := c.mayBeCold()
	for _, scores := range s.area.Scores() {
		c.count(areaSteps)
		from, to := items.Rank(keyspace.AppendScore(nil, scores.Min)), items.Rank(keyspace.AppendScore(nil, scores.Max))
		items.Between(from, to, func(r *keyspace.Record) bool {
			if s.any && matches == found.k {
				return false
			}
			c.count(memberSteps)
			score, member := keyspace.ScoreOf(r)
			if distance, ok := s.area.Contains(geo.At(score)); ok {
				c.countMemory((found.room(matches+1) - found.room(matches)) * geoMatchBytes)
				found.grow(c, items.Len(), geoMatchBytes)
				if mayBeCold {
					member = withoutPage(member)
				}
				c.allocate(found.add(geoMatch{scoredMember{score, member}, distance, matches}))
				matches++
			}
			return true
		})
	}
	if s.farthestFirst || s.nearestFirst || s.count > 0 && !s.any {
		return found.sorted()
	}
	return found.items
}

// compare keeps the order of members with the same distance.
func (s *geoSearch) compare(a, b geoMatch) int {
	order := cmp.Compare(a.distance, b.distance)
	if s.farthestFirst {
		order = -order
	}
	return cmp.Or(order, a.number-b.number)
}

func (s *geoSearch) reply(c *call, found []geoMatch) {
	parts := 1 + countPresent(s.withDistance, s.withHash, s.withPlace)
	c.array(len(found))
	for i := 0; i < len(found) && !c.isFull(); i++ {
		f := &found[i]
		if parts > 1 {
			c.array(parts)
		}
		c.bulk(f.member)
		if s.withDistance {
			c.distance(f.distance / s.unit)
		}
		if s.withHash {
			c.int(int64(f.score))
		}
		if s.withPlace {
			c.place(geo.At(f.score))
		}
	}
}
