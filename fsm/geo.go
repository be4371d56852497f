package fsm

import (
	"math/big"
	"strconv"

	"redoubt/fsm/geo"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The geo commands. The scores of a sorted set are positions on the earth, see package geo. The
// searches are in geo_search.go.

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
		c.out = append(append(append(c.out, ','), text...), "\r\n"...)
	} else {
		c.bulk(text)
	}
}
