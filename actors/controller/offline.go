package controller

import (
	"iter"

	"github.com/sluicehq/sluice/persistence/record"
)

// Replay builds the image of a metadata log from its batches, without a running
// controller. The image is empty if the log was trimmed and holds no complete snapshot.
func Replay(batches iter.Seq2[record.Batch, error]) (*Image, error) {
	r := newReplay()
	for b, err := range batches {
		if err == nil {
			err = r.add(b)
		}
		if err != nil {
			return nil, err
		}
	}
	if r.now.image.ClusterID == "" {
		return emptyImage(), nil
	}
	return r.now.image, nil
}
