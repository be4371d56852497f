package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Metrics contains the counted series of a node, by area.
type Metrics struct {
	Server   *Server
	Raft     *Raft
	Peer     *Peers
	WAL      *WAL
	Snapshot *Snapshot
	Values   *Values
}

// New registers all counted series, and those of the Go runtime and the process, with reg. It
// panics if one of them is registered already: a registry serves only one node.
func New(reg prometheus.Registerer) *Metrics {
	reg.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return build(&builder{reg: reg})
}

func build(b *builder) *Metrics {
	return &Metrics{
		Server:   newServer(b),
		Raft:     newRaft(b),
		Peer:     newPeers(b),
		WAL:      newWAL(b),
		Snapshot: newSnapshot(b),
		Values:   newValues(b),
	}
}

// Series describes one metric family.
type Series struct {
	Name   string
	Type   string // counter, gauge, histogram
	Labels []string
	Help   string
}

// Catalogue lists the counted series, ordered by area. It does not contain the series
// of the Go runtime and the process.
func Catalogue() []Series {
	b := &builder{reg: prometheus.NewRegistry()}
	build(b)
	return b.series
}

// builder registers collectors and records their descriptions.
type builder struct {
	reg    prometheus.Registerer
	series []Series
}

func (b *builder) add(c prometheus.Collector, kind, name, help string, labels ...string) {
	b.reg.MustRegister(c)
	b.series = append(b.series, Series{Name: name, Type: kind, Labels: labels, Help: help})
}

func (b *builder) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	b.add(c, "counter", name, help)
	return c
}

// counterVec creates the series of all given label values immediately (rule 4).
func (b *builder) counterVec(name, help, label string, values ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	b.add(c, "counter", name, help, label)
	for _, v := range values {
		c.WithLabelValues(v)
	}
	return c
}

func (b *builder) histogram(name, help string, buckets []float64) *Histogram {
	return b.histograms(name, help, buckets).with("")
}

func (b *builder) histogramVec(name, help string, buckets []float64, label string, values ...string) *histograms {
	h := b.histograms(name, help, buckets, label)
	for _, v := range values {
		h.with(v)
	}
	return h
}

func (b *builder) histograms(name, help string, buckets []float64, labels ...string) *histograms {
	h := &histograms{
		desc:    prometheus.NewDesc(name, help, labels, nil),
		labels:  len(labels),
		classic: buckets,
		byLabel: map[string]*Histogram{},
	}
	b.add(h, "histogram", name, help, labels...)
	return h
}

// fastSeconds returns buckets from 50 µs (an fsync on a good NVMe drive) to 6.5 s.
func fastSeconds() []float64 { return prometheus.ExponentialBuckets(50e-6, 2, 18) }

// slowSeconds returns buckets from 5 ms to 82 s, for operations on whole snapshots.
func slowSeconds() []float64 { return prometheus.ExponentialBuckets(5e-3, 2, 15) }
