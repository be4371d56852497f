package resp

import (
	"fmt"
	"strings"
	"testing"
)

func TestPoolReusesOnlyUnusedMemory(t *testing.T) {
	var input strings.Builder
	valueOf := func(i int) string { return fmt.Sprint(i, strings.Repeat("v", i*i%(2*maxPooledBytes))) }
	const pipelines = 300
	for i := range pipelines {
		input.Write(AppendBulkString(AppendBulkString(AppendArray(nil, 2), "ECHO"), valueOf(i)))
	}
	r := NewReader(NewGuard(strings.NewReader(input.String()), DefaultLimits()))
	r.UsePool(new(Pool))
	kept := map[int][][][]byte{}
	for i := range pipelines {
		commands, err := r.ReadPipeline(1, 1)
		if err != nil || len(commands) != 1 || len(commands[0]) != 2 || string(commands[0][1]) != valueOf(i) {
			t.Fatalf("pipeline %d is %.20q, %v", i, commands, err)
		}
		r.Done(i%5 != 0)
		if i%5 == 0 {
			kept[i] = commands
		}
	}
	for i, commands := range kept {
		if string(commands[0][1]) != valueOf(i) {
			t.Errorf("pipeline %d was overwritten with %.20q", i, commands)
		}
	}
}
