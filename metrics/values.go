package metrics

// Values has the series about values on the disk.
type Values struct {
	ReadSeconds *Histogram
}

func newValues(b *builder) *Values {
	return &Values{
		ReadSeconds: b.histogram("redoubt_value_read_seconds",
			"Time to read a value that a command needs and the cache lacks.", fastSeconds()),
	}
}
