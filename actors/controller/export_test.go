package controller

// SnapshotParts is what a snapshot of the image would be.
func (i *Image) SnapshotParts() ([][]byte, error) { return i.snapshot(0) }
