package controller

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// WrittenAt returns the timestamp, in Unix milliseconds, of the change that led to the image with
// that epoch; 0 if the log does not have it. An old copy of the metadata reaches the same epochs
// as its original, but at other times.
func (r Ref) WrittenAt(epoch record.Offset) (int64, error) {
	log := *r.shared.log.Load()
	if start, end := log.Bounds(); epoch <= start || epoch > end {
		return 0, nil
	}
	data, err := log.Read(epoch-1, nil)
	if err != nil {
		return 0, fmt.Errorf("read the metadata at %d: %w", epoch-1, err)
	}
	batch, _, err := record.Split(data)
	if err != nil {
		return 0, fmt.Errorf("read the metadata at %d: %w", epoch-1, err)
	}
	return batch.MaxTimestamp(), nil
}
