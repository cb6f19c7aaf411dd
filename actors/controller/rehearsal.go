package controller

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// rehearsed reports whether a topic is a standby's mirror that is open to test clients.
func (m *machine) rehearsed(t *Topic) bool {
	var mirror linkapi.MirrorPolicy
	o, _ := m.now().Object(linkapi.MirrorKind, t.ID.String())
	return json.Unmarshal(o.Value, &mirror) == nil && mirror.Rehearsal && mirror.State == linkapi.Promoted
}

func errRehearsed(topic string) error {
	return refuse(kerr.PolicyViolation, "topic %s keeps its partitions during a rehearsal, since a real failover may need them; end the rehearsal with sluice link resume", topic)
}
