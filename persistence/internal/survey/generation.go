package survey

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// surveyGeneration adds the batches of the newest generation in dir that was
// finished: the segments before it may be gone. One that was not, the old
// generation or the log itself stands for.
func (v *Log) surveyGeneration(dir string) error {
	numbers, err := datadir.GenerationsIn(dir)
	if err != nil {
		return err
	}
	named := v.Generation // by Badger; it counts even if an interrupted repair has left a segment unsealed
	for _, number := range slices.Backward(numbers) {
		folder := datadir.GenerationFolder(dir, number)
		ids, err := segment.List(folder)
		if err != nil {
			return err
		}
		if len(ids) == 0 || named != 0 && number != named {
			continue
		}
		if _, sealed, err := segment.ReadFooter(segment.Path(folder, ids[len(ids)-1])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		} else if !sealed && named == 0 {
			continue
		}
		v.Generation = number
		return v.takeGeneration(folder, ids)
	}
	return nil
}

func (v *Log) takeGeneration(folder string, ids []uint32) error {
	for _, id := range ids {
		_, err := v.surveyFile(folder, id, func(f *segment.Frame) error {
			switch {
			case f.Kind == segment.State && !v.Known && len(f.Meta) > 0:
				st, err := layout.DecodeState(bytes.Clone(f.Meta))
				if err != nil {
					return err
				}
				v.Reg, v.Known, v.Start = st.Registration, true, max(v.Start, st.Start)
			case v.isBatch(f):
				v.GenerationEnd = max(v.GenerationEnd, layout.FrameSpan(f).Next)
				v.Next = max(v.Next, v.GenerationEnd)
			}
			return nil
		})
		if err != nil {
			return err // a hole shows as what is missing
		}
	}
	return nil
}
