package partition

import (
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// Tiering are a topic's configs for tiered storage.
type Tiering struct {
	Enabled      bool // remote.storage.enable
	CopyDisabled bool // remote.log.copy.disable

	localAge, localBytes, lagAge, lagBytes override
}

// override is a limit that follows another one unless it is set.
type override struct {
	set   bool
	value int64
}

// set reads one config; other names are left alone.
func (t *Tiering) set(name, text string) (err error) {
	number := func(inherit int64) (o override) {
		o.value, err = strconv.ParseInt(text, 10, 64)
		if o.set = o.value != inherit; err == nil && strings.HasSuffix(name, ".ms") {
			age, _ := periodOf(period.LocalRetention, text)
			o.value = int64(age)
		}
		return o
	}
	switch name {
	case "remote.storage.enable":
		t.Enabled = strings.EqualFold(text, "true")
	case "remote.log.copy.disable":
		t.CopyDisabled = strings.EqualFold(text, "true")
	case "local.retention.ms":
		t.localAge = number(-2)
	case "local.retention.bytes":
		t.localBytes = number(-2)
	case "remote.copy.lag.ms":
		t.lagAge = number(-1)
	case "remote.copy.lag.bytes":
		t.lagBytes = number(-1)
	}
	return err
}

func overridden(r partitionlog.Retention, age, bytes override) partitionlog.Retention {
	if age.set {
		r.Age = time.Duration(age.value)
	}
	if bytes.set {
		r.Bytes = bytes.value
	}
	return r
}

// localRetention is how long tiered records also stay on the disk.
func (c *Config) localRetention() partitionlog.Retention {
	return overridden(c.retention(), c.Tiering.localAge, c.Tiering.localBytes)
}

// copyLag is how long records wait for their upload.
func (c *Config) copyLag() partitionlog.Retention {
	return overridden(c.localRetention(), c.Tiering.lagAge, c.Tiering.lagBytes)
}
