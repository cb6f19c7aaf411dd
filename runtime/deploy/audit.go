package deploy

import (
	"crypto/sha256"
	"fmt"

	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// Digest is the SHA-256 of the definition's files, one after the other, as "sha256:HEX".
func (d Definition) Digest() string {
	h := sha256.New()
	for _, f := range d.Files {
		h.Write([]byte(f.Text))
	}
	return fmt.Sprintf("sha256:%x", h.Sum(nil))
}

// AuditTo has every configuration that the node loads recorded. Call it before Deploy.
func (d *Deployments) AuditTo(log *audit.Log) { d.audit = log }

// recordLoad leaves out why a load failed: the node's log has that.
func (d *Deployments) recordLoad(def Definition, from string, err error) {
	d.audit.Record(audit.Event{Type: audit.Change, OK: err == nil, Request: "load", Resource: "Topology:" + def.Name, Detail: def.Digest() + " " + from})
}
