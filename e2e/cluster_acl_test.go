package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An ACL made through one node holds on all, also after every node was killed, and on a
// node that was still of the last release when it was made.
func TestClusterEnforcesAnACLOnEveryNode(t *testing.T) {
	long(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{})
	describes.Store(t.Name(), c.describe)
	secured := []string{"--acls", "--broker-configs", "allow.everyone.if.no.acl.found=true"}
	n1, n2, old := c.nodes[1], c.nodes[2], c.nodes[3]
	n1.args, n2.args, old.wrap = append(n1.args, secured...), append(n2.args, secured...), asReleased(t)
	c.startAll()
	c.create("payroll", 1, 3)
	old.stop() // so that it is not the controller, and reads the ACL from the log
	n1.do("acl", "deny", "*", "all", "--topic", "pay", "--prefix")
	old.start()
	old.do("topic", "create", "later") // returns when this node has applied everything before
	old.stop()
	old.wrap, old.args = nil, append(old.args, secured...)
	old.start()

	await := func(what string, want error) {
		t.Helper()
		for _, m := range c.nodes[1:] {
			until(t, m.name()+" "+what, func() bool { return errors.Is(describeTopicAt(t, m.kafka, "payroll"), want) })
		}
	}
	await("hides the topic", kerr.TopicAuthorizationFailed)
	for _, m := range c.nodes[1:] {
		m.kill()
	}
	c.startAll()
	for _, m := range c.nodes[1:] {
		if err := describeTopicAt(t, m.kafka, "payroll"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s, first answer after a restart: %v", m.name(), err)
		}
	}
	if out := old.do("acl", "delete", "*", "--yes"); strings.Count(out, "deleted") != 1 {
		t.Errorf("acl delete: %s", out)
	}
	await("shows the topic", nil)
	c.stopAll()
}

// describeTopicAt returns the error that the node at addr reports for a topic.
func describeTopicAt(t *testing.T, addr, topic string) error {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
