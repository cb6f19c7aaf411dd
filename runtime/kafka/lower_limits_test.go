package kafka

import (
	"regexp"
	"strings"
	"testing"
)

func TestALimitThatCannotBeHonouredNamesTheLowerOnes(t *testing.T) {
	alone := ceilings{requestBytes: sizeMax, budgetBytes: 512 << 20, descriptors: 50_000}
	clustered, small := alone, ceilings{requestBytes: 1000, budgetBytes: 16 << 20, descriptors: 768}
	clustered.replicates = true
	reasons := regexp.MustCompile(` \([^;]*`)
	for _, c := range []struct {
		node         ceilings
		config, want string
	}{
		{alone, "message.max.bytes=50000000", ""},
		{alone, "message.max.bytes=200000000", "104857600; 67108864"},
		{clustered, "max.message.bytes=32505856", ""},
		{clustered, "max.message.bytes=50000000", "32505856"},
		{small, "message.max.bytes=20000000", "1000; 16777216"},
		{alone, "listener.name.a.max.connections=20000", "16384"},
		{small, "max.connections=1000", "512; 768"},
		{small, "retention.bytes=2000000000", ""},
	} {
		name, value, _ := strings.Cut(c.config, "=")
		if got := c.node.below(name, value); reasons.ReplaceAllString(got, "") != c.want {
			t.Errorf("%s on %+v: got %q, want the limits %q", c.config, c.node, got, c.want)
		}
	}
}
