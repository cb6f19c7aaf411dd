package partition

// skipRemovedOffsets has a leader continue after the offsets of a removed partition with its number, and
// reports whether it has proposed that gap. It precedes the first append, and the first fetch.
func (c *core) skipRemovedOffsets() bool {
	ends := c.config.Load().removedEnds
	if ends == nil || int(c.id.Index) >= len(*ends) {
		return false
	}
	end := (*ends)[c.id.Index]
	if c.next >= end || !c.view.leading || c.mirrorMode() != NotMirror || c.awaitsTier() {
		return false
	}
	end += c.next // a log that was lost and begun again has the gap of that loss below end
	return c.proposeGap(end) == nil && c.next == end
}
