package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/topologies"
)

// openAudit returns the node's audit log, which is nil if it has none, and records the start.
func openAudit(o Options, tree *supervise.Tree) (*audit.Log, error) {
	c := o.Config
	options := audit.Options{Path: c.Audit.Log, MaxBytes: c.Audit.MaxBytes, Node: c.Name, Log: o.Log, Tree: tree}
	switch {
	case c.Audit.Log == "off", c.Audit.Log == "" && !hasUsers(c):
		return nil, nil
	case c.Audit.Log == "stderr":
		options.Stream = os.Stderr
	case c.Audit.Log == "":
		options.Path = config.AuditPath(c.Dir)
	}
	log, err := audit.Open(options)
	if err != nil {
		return nil, fmt.Errorf("--audit-log: %w", err)
	}
	log.Record(audit.Event{Type: audit.Change, OK: true, Request: "start", Resource: "Node:" + c.Name, Detail: settingsDigest(c) + " version " + o.Version})
	return log, nil
}

// settingsDigest shows whether a restart changed the settings. Secrets are left out, or
// the hash would let its reader test guesses.
func settingsDigest(c config.Node) string {
	c.Kafka.Configs = maps.Clone(c.Kafka.Configs)
	for name := range c.Kafka.Configs {
		if topologies.IsSecret(name) {
			c.Kafka.Configs[name] = ""
		}
	}
	text, _ := json.Marshal(c) // plain data
	return fmt.Sprintf("sha256:%x", sha256.Sum256(text))
}

func (sec *nodeSecurity) auditStatus() *admin.AuditStatus {
	if sec.audit == nil {
		return nil
	}
	status := admin.AuditStatus(sec.audit.Stats())
	return &status
}

// closeAudit comes last in a stop. A start without a stop before it follows a crash.
func (sec *nodeSecurity) closeAudit() error {
	sec.audit.Record(audit.Event{Type: audit.Change, OK: true, Request: "stop", Resource: "Node:" + sec.config.Name})
	return sec.audit.Close()
}
