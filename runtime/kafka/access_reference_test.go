package kafka

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

const aclReference = "../../docs/reference/acls.md"

const aclReferenceHead = `# ACLs by request

<!-- Generated from runtime/kafka/apis.go: SLUICE_ACCEPT=1 go test ./runtime/kafka -run Reference -->

What each Kafka request needs when [ACLs](../secure/acls.md) are on. The operations and error codes are those of Apache Kafka 4.4.
A request needs all of its lines that apply. One that names several topics, groups or transactional ids is served for the
allowed ones, except AddPartitionsToTxn and the heartbeats. The last column marks the changes in the [audit log](../secure/audit.md).

| request | needs | audited |
|---|---|---|
`

const aclReferenceTail = `
A denied topic that is asked for by name gets TOPIC_AUTHORIZATION_FAILED whether or not it exists. Requests for all topics
(Metadata, DescribeTopicPartitions, OffsetFetch, DescribeShareGroupOffsets) leave the denied ones out. A denied Produce with
` + "`acks=0`" + ` closes the connection. Metadata is audited when it creates a topic.

## Stricter than Apache Kafka

| | sluice | Apache Kafka |
|---|---|---|
| a regular expression in a consumer group | matches by each member's own ACLs, at each heartbeat | is resolved for the whole group, with the ACLs of one member, and refreshed later |
| a fetch that is waiting for records | is checked again before they go out | is checked when it arrives |
| a fetch session | belongs to its connection | is found by its id |
`

func TestTheACLReferenceIsWhatIsEnforced(t *testing.T) {
	var page strings.Builder
	page.WriteString(aclReferenceHead)
	for _, a := range slices.SortedFunc(slices.Values(served(handlers{})), func(a, b api) int { return cmp.Compare(a.name, b.name) }) {
		needs := mapped(a.needs, func(c check) string {
			switch {
			case c.op == 0:
				return "nothing"
			case c.note == "":
				return acl.Title(c.op) + " on " + acl.Title(c.on)
			}
			return fmt.Sprintf("%s on %s (%s)", acl.Title(c.op), acl.Title(c.on), c.note)
		})
		audited := ""
		if auditors[kmsg.Key(a.key)] != nil {
			audited = "yes "
		}
		_, _ = fmt.Fprintf(&page, "| %s | %s | %s|\n", a.name, strings.Join(needs, "<br>"), audited)
	}
	page.WriteString(aclReferenceTail)
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(aclReference, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(aclReference); err != nil || string(text) != page.String() {
		t.Errorf("%s is out of date (%v); SLUICE_ACCEPT=1 rewrites it", aclReference, err)
	}
}
