package demo

import (
	"errors"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/load/gen"
	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/task"
)

// appLog appends numbered lines to logs in turn, as applications do.
type appLog struct {
	files   []*os.File
	lines   *gen.Lines
	rate    int // lines a second
	written atomic.Int64
	stop    chan struct{}
	ended   chan error
}

func startLoad(paths []string, rate int) (*appLog, error) {
	l := &appLog{lines: gen.New(gen.Seed), rate: rate, stop: make(chan struct{}), ended: make(chan error, 1)}
	for _, path := range paths {
		f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, errors.Join(err, l.close())
		}
		l.files = append(l.files, f)
	}
	go func() { l.ended <- l.run() }()
	return l, nil
}

// loadTick is how often lines are written; each time as many as are due.
const loadTick = 20 * time.Millisecond

func (l *appLog) run() error {
	pacer := loadgen.NewPacer(time.Now(), float64(l.rate), loadgen.CatchUp)
	texts := make([][]byte, len(l.files))
	for range task.NowAndTicks(l.stop, loadTick) {
		due := l.written.Load() + int64(pacer.Take(time.Now(), math.MaxInt))
		for n := l.written.Load(); n < due; n++ {
			i := n % int64(len(texts))
			texts[i] = l.lines.Next(texts[i])
		}
		for i, f := range l.files {
			if _, err := f.Write(texts[i]); err != nil {
				return err
			}
			texts[i] = texts[i][:0]
		}
		l.written.Store(due)
	}
	return l.close()
}

// finish ends the load and returns how many lines it wrote.
func (l *appLog) finish() (int, error) {
	close(l.stop)
	err := <-l.ended
	return int(l.written.Load()), err
}

func (l *appLog) close() (err error) {
	for _, f := range l.files {
		err = errors.Join(err, f.Close())
	}
	return err
}
