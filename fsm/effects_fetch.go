package fsm

// This file lets a follower read the cold values for entries of effects side by side, as cold.go and dry_run.go do for
// commands.

// eachOperations visits the operations on keys in records of an entry of effects, until visit returns false. The
// records may begin within a batch.
func (s *Store) eachOperations(records []byte, visit func(operations []byte) bool) {
	d := &s.effectsPeeker
	d.store, d.peek, d.Rest, d.databases = s, visit, records, s.databases()
	defer d.reset()
	for len(d.Rest) > 0 {
		switch kind := d.Byte(); kind {
		case recordBatch:
			d.Byte()
			d.Sized()
		case recordReply:
			d.Sized()
		case recordBatchEnd:
			d.batchEnd()
		default:
			d.record(kind)
		}
	}
}

// play is applyEntry for the operations of a record.
func (r *dryRunner) play(operations []byte) (goesOn bool) {
	const operationSteps = 20
	if !r.isOver() {
		r.leftSteps -= operationSteps * int64(r.space.PlayDry(operations, int(r.leftSteps/operationSteps)+1))
	}
	return !r.isOver()
}
