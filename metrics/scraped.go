package metrics

import "github.com/prometheus/client_golang/prometheus"

// Scraped is a series with its samples at one scrape. It may have none.
type Scraped struct {
	Series
	samples []sample
}

type sample struct {
	value  float64
	labels []string
}

// Add adds a sample, with a value for each label of the series.
func (s *Scraped) Add(value float64, labels ...string) {
	s.samples = append(s.samples, sample{value, labels})
}

// OnlyIf removes the samples if the value is unknown, because 0 would be wrong.
func (s *Scraped) OnlyIf(isKnown bool) {
	if !isKnown {
		s.samples = nil
	}
}

// RegisterScraped registers series that are read at each scrape. read is called once per scrape, in
// the goroutine that serves it. It must not return series other than those in all.
func RegisterScraped(reg prometheus.Registerer, all []Series, read func() []*Scraped) {
	c := &collector{read: read, descs: map[string]*prometheus.Desc{}}
	for _, s := range all {
		c.descs[s.Name] = prometheus.NewDesc(s.Name, s.Help, s.Labels, nil)
	}
	reg.MustRegister(c)
}

type collector struct {
	read  func() []*Scraped
	descs map[string]*prometheus.Desc
}

func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		ch <- d
	}
}

func (c *collector) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c.read() {
		kind := prometheus.GaugeValue
		if s.Type == "counter" {
			kind = prometheus.CounterValue
		}
		for _, sample := range s.samples {
			ch <- prometheus.MustNewConstMetric(c.descs[s.Name], kind, sample.value, sample.labels...)
		}
	}
}
