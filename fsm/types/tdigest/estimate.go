package tdigest

import "math"

// The estimates need a compressed digest. They take the value for a piecewise linear function of the rank. A centroid
// of one observation is exact, so the function is flat along its rank. Any other centroid is a point at its middle.

// slope returns the ranks between which the value rises from one centroid to the next. before is the weight of all
// centroids before the two.
func slope(before float64, left, right centroid) (from, to float64) {
	border := before + left.weight
	return border - left.spread(), border + right.spread()
}

func (c centroid) spread() float64 {
	if c.weight == 1 {
		return 0
	}
	return float64(c.weight / 2)
}

func (d *digest) quantile(q float64) float64 {
	if d.weight == 0 {
		return math.NaN()
	}
	rank, before := float64(q*d.weight), 0.0
	for i, right := range d.centroids[1:] {
		left := d.centroids[i]
		from, to := slope(before, left, right)
		if rank < from {
			return left.mean
		}
		if rank < to {
			low, high, unit := shrink(left.mean, right.mean)
			lowShare, highShare := to-rank, rank-from
			x := (float64(low*lowShare) + float64(high*highShare)) / (lowShare + highShare) * unit
			return max(left.mean, min(x, right.mean))
		}
		before += left.weight
	}
	return d.max
}

// cdf returns the fraction of the observations below x. Those at x count half.
func (d *digest) cdf(x float64) float64 {
	switch {
	case d.weight == 0:
		return math.NaN()
	case x < d.min:
		return 0
	case x > d.max:
		return 1
	}
	before := 0.0
	for i, right := range d.centroids[1:] {
		left := d.centroids[i]
		if x <= left.mean {
			return (before + float64(d.weightAt(x)/2)) / d.weight
		}
		if x < right.mean {
			from, to := slope(before, left, right)
			low, high, unit := shrink(left.mean, right.mean)
			return (from + (to-from)*(float64(x/unit)-low)/(high-low)) / d.weight
		}
		before += left.weight
	}
	return 1 - 0.5/d.weight
}

func (d *digest) weightAt(x float64) (weight float64) {
	for _, c := range d.centroids {
		if c.mean == x {
			weight += c.weight
		}
	}
	return weight
}

// trimmedMean returns the mean of the observations between two quantiles.
func (d *digest) trimmedMean(low, high float64) float64 {
	from, to := math.Floor(low*d.weight), math.Ceil(high*d.weight)
	_, _, unit := shrink(d.min, d.max)
	var before, sum, weight float64
	for _, c := range d.centroids {
		inside := max(0, min(c.weight, before+c.weight-from, to-before))
		sum += float64(c.mean / unit * inside)
		weight += inside
		before += c.weight
	}
	if weight == 0 {
		return math.NaN()
	}
	return sum / weight * unit
}

// The ranks that are no estimates.
const (
	rankBeforeFirst = -1
	rankIfEmpty     = -2
)

// rank and reverseRank both round a half down.
func (d *digest) rank(x float64) float64 {
	switch {
	case d.weight == 0:
		return rankIfEmpty
	case x < d.min:
		return rankBeforeFirst
	}
	return math.Ceil(float64(d.cdf(x)*d.weight) - 0.5)
}

func (d *digest) reverseRank(x float64) float64 {
	switch {
	case d.weight == 0:
		return rankIfEmpty
	case x > d.max:
		return rankBeforeFirst
	}
	return d.weight - math.Round(d.cdf(x)*d.weight)
}

func (d *digest) byRank(rank float64) float64 {
	switch {
	case rank == 0:
		return d.min
	case rank >= d.weight:
		return math.Inf(1)
	}
	return d.quantile(rank / d.weight)
}

func (d *digest) byReverseRank(rank float64) float64 {
	switch {
	case rank == 0:
		return d.max
	case rank >= d.weight:
		return math.Inf(-1)
	}
	return d.byRank(d.weight - 1 - rank)
}
