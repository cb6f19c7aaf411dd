package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// drop puts whole files into the log directory, each synced before it gets its
// name: what the agent can see has survived, whatever happens to the power.
func drop(f *harness.Feed, number, count int) error {
	text := []byte(nil)
	for i := range count {
		text = harness.AppendLine(text, f.Next+i, 20+f.Rnd.IntN(300))
	}
	hidden := filepath.Join(f.Dir, "hidden")
	h, err := os.Create(hidden)
	if err != nil {
		return err
	}
	_, err = h.Write(text)
	if err == nil {
		err = h.Sync()
	}
	if e := h.Close(); err == nil {
		err = e
	}
	// The agent sees the last name only, and the one before is on the disk then:
	// what it has read is there after the plug, under one of the two.
	if err == nil {
		err = os.Rename(hidden, pending(f, number))
	}
	if err == nil {
		err = syncDir(f.Dir)
	}
	if err == nil {
		err = os.Rename(pending(f, number), dropped(f, number))
	}
	if err == nil {
		f.Next += count
		f.Bytes += int64(len(text))
	}
	return err
}

// pending is the name of a file that the agent does not look for.
func pending(f *harness.Feed, number int) string {
	return filepath.Join(f.Dir, fmt.Sprintf("pending.%06d", number))
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	return d.Sync()
}

func dropped(f *harness.Feed, number int) string {
	return filepath.Join(f.Dir, fmt.Sprintf("app.%06d", number))
}

// Store, input and output lie on the volume. Every line that outlives the plug
// in the input is in the output once, and the agent starts every time.
func TestNothingIsLostOrRepeatedWhenThePlugIsPulled(t *testing.T) {
	tier.Slow(t)
	v := harness.NewVolume(t)
	rnd := harness.Choices(t, 300)
	l := harness.NewLogAgentIn(t, filepath.Join(v.Dir, "agent"), rnd, harness.LogAgentSettings{Channel: "file", Sinks: 2})
	syscall.Sync() // the configuration was there long ago
	number := 0
	counts := map[int]int{} // lines of each file
	for round := range harness.Times(2, 3, 15) {
		n := l.Start()
		n.MustBeReady()
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
				count := 1 + l.Feed.Rnd.IntN(400)
				number++
				counts[number] = count
				if drop(l.Feed, number, count) != nil {
					return // the plug is pulled
				}
			}
		}()
		time.Sleep(time.Duration(200+rnd.IntN(800)) * time.Millisecond)
		harness.Halt(n)
		v.Pull()
		n.Kill()
		l.Kills++
		close(stop)
		<-stopped
		v.PlugIn()

		// What had no name on the disk was never sent.
		l.Feed.Next, l.Feed.Bytes = 0, 0
		for k := 1; k <= number; k++ {
			if _, err := os.Stat(pending(l.Feed, k)); err == nil {
				if err := os.Rename(pending(l.Feed, k), dropped(l.Feed, k)); err != nil {
					t.Fatal(err)
				}
			}
			info, err := os.Stat(dropped(l.Feed, k))
			if err != nil {
				for j := k + 1; j <= number; j++ {
					if _, err := os.Stat(dropped(l.Feed, j)); err == nil {
						t.Fatalf("round %d: file %d is there and %d is not", round, j, k)
					}
				}
				number = k - 1
				break
			}
			l.Feed.Next += counts[k]
			l.Feed.Bytes += info.Size()
		}
	}
	l.MustBeWhole(l.Finish(l.Start()))
}
