package load_test

import (
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestAnEmptyTokenDoesNotOpenAnOTLPSource(t *testing.T) {
	for typ, refused := range map[string]bool{"otlp": true, "seq": false} {
		text := "a.sources=r\na.channels=c\na.channels.c.type=memory\na.sources.r.channels=c\na.sources.r.token=\na.sources.r.type=" + typ
		_, faults, err := load.Read([]flume.File{{Name: "f.conf", Data: []byte(text)}}, load.Options{})
		if err != nil || topologies.Failed(faults, "a") != refused {
			t.Errorf("%s: %v, %v", typ, faults, err)
		}
	}
}
