package kafkaclient

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
)

// silent is a cluster that acknowledges nothing until it is told to.
type silent chan struct{}

func (s silent) Write(context.Context, []*kgo.Record) map[*kgo.Record]error {
	<-s
	return nil
}

// A dump of long lines must not lie in memory while the brokers are slow.
func TestWhatIsReadAheadOfTheBrokersIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, acknowledged := make(silent), 0
		w := newTopicWriter(t.Context(), cluster, func(*kgo.Record, error) { acknowledged++ })
		const lines, size = 200, 1 << 20
		taken := 0
		ended := make(chan error)
		go func() {
			for range lines {
				w.write(&kgo.Record{Value: make([]byte, size)})
				taken++
			}
			ended <- w.end()
		}()
		synctest.Wait()
		if taken*size > aheadMax {
			t.Errorf("%d MiB are read while nothing is acknowledged, want up to %d", taken, aheadMax>>20)
		}
		close(cluster)
		if err := <-ended; err != nil || acknowledged != lines {
			t.Errorf("%d of %d acknowledged, %v", acknowledged, lines, err)
		}
	})
}
