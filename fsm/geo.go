package fsm

import (
	"math/big"
	"strconv"

	"redoubt/fsm/geo"
	"redoubt/keyspace"
	"redoubt/resp"
)

// The geo commands. The scores of a sorted set are positions on the earth, see package geo. The
// searches are in geo_search.go.

func geoadd(c *call) {
	var o zaddOptions
	rest := o.parse(c.args[2:])
	if len(rest) == 0 || len(rest)%3 != 0 || o.nx && o.xx || o.gt || o.lt || o.incr {
		c.err(resp.ErrSyntax)
		return
	}
	members := make([]scoredMember, len(rest)/3)
	for i := range members {
		place, errText := parsePlace(rest[3*i], rest[3*i+1])
		if errText != "" {
			c.err(errText)
			return
		}
		members[i] = scoredMember{place.Score(), rest[3*i+2]}
	}
	c.addMembers(&o, members)
}

// parsePlace returns a position, or the text of an error if the coordinates are invalid.
func parsePlace(longitude, latitude []byte) (p geo.Point, errText string) {
	var ok1, ok2 bool
	p.Lon, ok1 = parseDouble(longitude)
	p.Lat, ok2 = parseDouble(latitude)
	switch {
	case !ok1 || !ok2:
		return p, resp.ErrNotFloat
	case !p.OnMap():
		return p, resp.InvalidPlace(p.Lon, p.Lat)
	}
	return p, ""
}

func geopos(c *call) { c.placeOfEach((*call).nullArray, c.place) }

func geohash(c *call) { c.placeOfEach((*call).null, func(p geo.Point) { c.bulkString(p.Hash()) }) }

// placeOfEach calls reply for the position of every member among the arguments, or missing if
// there is no such member.
func (c *call) placeOfEach(missing func(*call), reply func(geo.Point)) {
	items, ok := c.lookupItems(c.args[1], keyspace.SortedSet)
	if !ok {
		return
	}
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
	unit, errText := 1.0, ""
	switch {
	case len(c.args) > 5:
		errText = resp.ErrSyntax
	case len(c.args) == 5:
		unit, errText = parseUnit(c.args[4])
	}
	if errText != "" {
		c.err(errText)
		return
	}
	items, ok := c.lookupItems(c.args[1], keyspace.SortedSet)
	if !ok {
		return
	}
	a, foundA := items.Score(c.args[2])
	b, foundB := items.Score(c.args[3])
	if foundA && foundB {
		c.distance(geo.Distance(geo.At(a), geo.At(b)) / unit)
	} else {
		c.null()
	}
}

// parseUnit returns the length of a unit in metres, or the text of an error.
func parseUnit(name []byte) (metres float64, errText string) {
	switch {
	case optionIs(name, "m"):
		return 1, ""
	case optionIs(name, "km"):
		return 1000, ""
	case optionIs(name, "ft"):
		return 0.3048, ""
	case optionIs(name, "mi"):
		return 1609.34, ""
	}
	return 0, resp.ErrUnit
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
