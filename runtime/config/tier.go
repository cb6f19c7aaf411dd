package config

import (
	"fmt"
	"time"
)

// Tier is where tiered topics keep their older records.
type Tier struct {
	URL               string // "": the node has no tier
	Principal, Keytab string // for HDFS with Kerberos
	Compress          bool
	Interval          time.Duration // 0: the default
	ScrubInterval     time.Duration // 0: no scrub
	// Backup keeps the whole cluster in the store, and a deleted topic for BackupGrace.
	Backup      bool
	BackupGrace time.Duration
	// BackupGraceOmitted says that nobody has set BackupGrace, so the cluster keeps a longer one.
	BackupGraceOmitted bool
}

func tierCompression(n *Node, text string) error {
	if n.Tier.Compress = text == "zstd"; !n.Tier.Compress && text != "none" {
		return fmt.Errorf("%q is neither none nor zstd", text)
	}
	return nil
}

func tierInterval(n *Node, text string) (err error) {
	if n.Tier.Interval, err = time.ParseDuration(text); err != nil || n.Tier.Interval < time.Second {
		return fmt.Errorf("%q is not a duration of at least 1s, such as 5m", text)
	}
	return nil
}

func tierScrubInterval(n *Node, text string) error {
	var parsed Node
	err := scrubInterval(&parsed, text)
	n.Tier.ScrubInterval = parsed.Scrub.Interval
	return err
}
