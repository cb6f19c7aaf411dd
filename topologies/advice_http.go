package topologies

import (
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// httpSink warns of limits on batches where there are none. They do not turn batches on,
// since many Flume configurations have a batchSize that Flume ignores.
func (v *validator) httpSink(c *Component) {
	if !strings.EqualFold(strings.TrimSpace(c.Settings.String("batchFormat")), "none") {
		return
	}
	for _, name := range []string{"batchSize", "maxRequestBytes"} {
		if value, ok := c.Settings.Value(name); ok {
			f := v.add("SL0320", Warning, value.Key, len(name), "%s: %s has no effect without batchFormat", title(kinds.Sink, c.Name), name)
			f.Hint = "set batchFormat to lines or array, if the server takes many events in a request"
			f.Flume = "ignore it too"
		}
	}
}
