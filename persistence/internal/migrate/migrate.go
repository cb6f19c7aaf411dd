// Package migrate brings a data directory of any earlier release to the current format, through one
// ordered table of steps. The store's own come first, and then those of runtime/internal/migrate.
//
// An opening calls Begin before its first write that an earlier release could misread, and Run after
// crash recovery. Every release refuses a format that it does not know, so none opens a directory
// that is partly migrated.
//
// A step is counted in the directory only after its changes are durable. After a kill, the first
// step that is not counted runs again. A restore and a repair may bring back data of any age, so they
// reset the count. A step must therefore be idempotent, and leave current data as it is.
//
// The count is a position in the table. A release that changes the table needs a new format number,
// at which the count starts again.
package migrate

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
)

// Step converts one kind of data. Its comment in the table says what holds once it is counted.
type Step struct {
	Name string // for the log
	// Run returns when its changes are durable. No background work of the store runs meanwhile.
	Run func(Progress) error
}

// Progress is told how much of a step is done, in any unit. It may be called often.
type Progress func(done, total int)

// progressEvery is the least time between two lines of progress. A quicker step logs none.
const progressEvery = 5 * time.Second

// firstFormatWithRuns is the first format that allows all that crash recovery writes.
const firstFormatWithRuns = 5

// CanPostpone reports whether a reader can open the store and leave it to the release that wrote it.
// clean says that its last stop was clean, so that there is nothing to recover.
func CanPostpone(dd *datadir.Dir, clean bool) bool {
	return clean || dd.Format.Number >= firstFormatWithRuns
}

// Begin makes earlier releases refuse the directory. That cannot be undone.
func Begin(dd *datadir.Dir) error {
	from := dd.Format
	if from.IsCurrent() {
		return nil
	}
	if err := dd.WriteFormat(0); err != nil {
		return fmt.Errorf("upgrade the store's format: %w", err)
	}
	if from.Number == datadir.CurrentFormat {
		dd.Log.Warn("rewrote a missing or damaged file; nothing is lost", "file", datadir.FormatStateFile)
	} else {
		dd.Log.Info("store format upgraded: earlier releases no longer open this directory", "from", from.Number, "format", datadir.CurrentFormat)
	}
	return nil
}

// Run runs the steps that are not counted yet, in order. It follows Begin.
func Run(dd *datadir.Dir, steps []Step) error {
	for number := dd.Format.Steps + 1; number <= len(steps); number++ {
		if err := runStep(dd, number, steps[number-1]); err != nil {
			return fmt.Errorf("migration step %d, %s: %w", number, steps[number-1].Name, err)
		}
	}
	return nil
}

func runStep(dd *datadir.Dir, number int, step Step) error {
	_ = os.Remove(dd.FormatStateTemp(number)) // left by a kill; if it stays, the count cannot be written
	log := dd.Log.With("step", number, "name", step.Name)
	began := time.Now()
	reported := began
	err := step.Run(func(done, total int) {
		if time.Since(reported) >= progressEvery {
			reported = time.Now()
			log.Info("migrating the store", "done", done, "total", total)
		}
	})
	if err != nil {
		return err
	}
	switch err := dd.WriteFormat(number); {
	case errors.Is(err, syscall.ENOSPC): // the node must start to free space, and the step has had its effect
		log.Warn("disk is full: the next start repeats this migration step", "err", err)
	case err != nil:
		return err
	default:
		log.Info("migration step finished", "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}
