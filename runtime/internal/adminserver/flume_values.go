package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

// FlumeValues are the attributes of Flume's monitoring, by names such as CHANNEL.c1.ChannelSize.
func FlumeValues(st admin.Status) map[string]string {
	values := map[string]string{}
	for _, c := range allFlumeComponents(st) {
		prefix := c.key() + "."
		values[prefix+"Type"] = c.category
		for _, n := range c.counts {
			values[prefix+n.name] = n.text
		}
	}
	return values
}
