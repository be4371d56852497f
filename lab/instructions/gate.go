package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// tolerancePercent is well above the noise, which comes from the seeds of Go's maps.
const tolerancePercent = 3

func exceeds(now, before int) bool { return 100*now > (100+tolerancePercent)*before }

// compare prints the counts beside those of the record. It returns an error if one has risen.
func compare(w io.Writer, now, recorded []count) error {
	var faults []string
	fmt.Fprintf(w, "%-21s %12s %8s %8s %9s\n", "row", "instructions", "change", "bytes", "recorded")
	for _, c := range now {
		i := slices.IndexFunc(recorded, func(old count) bool { return old.Row == c.Row })
		if i < 0 {
			faults = append(faults, c.Row+" is not recorded")
			continue
		}
		old, remarks := recorded[i], ""
		if exceeds(c.Instructions, old.Instructions) || exceeds(c.AllocatedBytes, old.AllocatedBytes) {
			faults, remarks = append(faults, c.Row+" has risen"), "  RISEN"
		} else if exceeds(old.Instructions, c.Instructions) || exceeds(old.AllocatedBytes, c.AllocatedBytes) {
			remarks = "  fallen: record it, so that the gain stays"
		}
		if c.Outcome != old.Outcome {
			remarks += "  (another state or reply)"
		}
		percent := 100 * (float64(c.Instructions)/float64(old.Instructions) - 1)
		fmt.Fprintf(w, "%-21s %12d %+6.1f %% %8d %9d%s\n",
			c.Row, c.Instructions, percent, c.AllocatedBytes, old.AllocatedBytes, remarks)
	}
	for _, old := range recorded {
		if !slices.ContainsFunc(now, func(c count) bool { return c.Row == old.Row }) {
			faults = append(faults, old.Row+" is gone")
		}
	}
	if faults != nil {
		return fmt.Errorf("%s. If that is meant, run make record-instructions, and give the reason in the commit",
			strings.Join(faults, ", "))
	}
	return nil
}
