package secure

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// An ACL made through one node holds on all, also after every node was killed, and on a
// node that was still of the last release when it was made.
func TestClusterEnforcesAnACLOnEveryNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	harness.Describes.Store(t.Name(), c.Describe)
	secured := []string{"--acls", "--broker-configs", "allow.everyone.if.no.acl.found=true"}
	n1, n2, old := c.Nodes[1], c.Nodes[2], c.Nodes[3]
	for _, m := range c.Nodes[1:] {
		m.Wrap = harness.LastRelease(t).Wrap(t)
	}
	c.StartAll()
	upgrade := func(m *harness.Member) {
		m.Stop()
		m.Wrap, m.Args = nil, append(m.Args, secured...)
		m.Start()
	}
	upgrade(n1)
	upgrade(n2)
	c.Create("payroll", 1, 3)
	old.Stop() // so that it is not the controller, and reads the ACL from the log
	n1.Do("acl", "deny", "*", "all", "--topic", "pay", "--prefix")
	old.Start()
	old.Do("topic", "create", "later") // returns when this node has applied everything before
	upgrade(old)

	await := func(what string, want error) {
		t.Helper()
		for _, m := range c.Nodes[1:] {
			harness.Until(t, m.Name()+" "+what, func() bool { return errors.Is(describeTopicAt(t, m.Kafka, "payroll"), want) })
		}
	}
	await("hides the topic", kerr.TopicAuthorizationFailed)
	for _, m := range c.Nodes[1:] {
		m.Kill()
	}
	c.StartAll()
	for _, m := range c.Nodes[1:] {
		if err := describeTopicAt(t, m.Kafka, "payroll"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s, first answer after a restart: %v", m.Name(), err)
		}
	}
	if out := old.Do("acl", "delete", "*", "--yes"); strings.Count(out, "deleted") != 1 {
		t.Errorf("acl delete: %s", out)
	}
	await("shows the topic", nil)
	c.StopAll()
}

// describeTopicAt returns the error that the node at addr reports for a topic.
func describeTopicAt(t *testing.T, addr, topic string) error {
	t.Helper()
	cl := harness.NewClient(t, kgo.SeedBrokers(addr))
	defer cl.Close()
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
