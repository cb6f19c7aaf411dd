package kafka

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

func streamsCases() []aclCase {
	join := func(s *scene) kmsg.Request { return s.streamsJoin() }
	describe := func(s *scene) kmsg.Request { return &kmsg.StreamsGroupDescribeRequest{Groups: []string{s.group}} }
	withMember := func(s *scene) {
		s.withCoordinator()
		must[kmsg.Response](s, 0, join(s))
	}
	return []aclCase{
		{key: kmsg.StreamsGroupHeartbeat, needs: all(groupACL(acl.Read), topicACL(acl.Describe)), setup: (*scene).withCoordinator, request: join, effect: describe},
		{key: kmsg.StreamsGroupDescribe, needs: all(groupACL(acl.Describe), topicACL(acl.Describe)), setup: withMember, request: describe, shows: memberID},
		{key: kmsg.StreamsGroupTopologyDescriptionUpdate, needs: all(groupACL(acl.Read)), fails: []*kerr.Error{kerr.UnsupportedVersion},
			request: func(s *scene) kmsg.Request {
				return &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: s.group, MemberID: memberID}
			}},
	}
}

func (s *scene) streamsJoin() *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: s.group, MemberID: memberID, ProcessID: new("p"), RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{s.topic}},
		}},
	}
}

func TestInternalTopicsAreCreatedOnlyWithTheMembersACLs(t *testing.T) {
	s := startWithACLs(t).scene(t)
	s.withCoordinator()
	join := s.streamsJoin()
	part := &join.Topology.Subtopologies[0]
	part.SourceTopics, part.RepartitionSourceTopics = nil, []kmsg.TopicInfo{{Topic: s.topic, NumPartitions: 2}}
	for _, op := range []acl.Operation{acl.Write, acl.Create} {
		s.grant(groupACL(acl.Read), topicACL(acl.Describe), topicACL(op))
		answer := dump(on[kmsg.Response](s.user, 1, join))
		_, exists := s.server.o.Broker.Catalog.Controller().Image().Topic(s.topic)
		if exists != (op == acl.Create) || exists == strings.Contains(answer, "allows Create on topic") {
			t.Errorf("with %v the topic exists: %v; %s", op, exists, answer)
		}
	}
}

func TestStreamsGroupsAnswerAsApacheKafkaDid(t *testing.T) {
	tier.Medium(t)
	playStreamsScript(t, dialAsker(t, startWhole(t, func(*Options) {}).addr), false)
}

// SLUICE_ACCEPT=1 records Kafka's answers in the script.
func TestApacheKafkaGivesTheRecordedAnswersToStreamsGroups(t *testing.T) {
	tier.Full(t)
	playStreamsScript(t, dialAsker(t, peers.Start(t, "kafka").Values["plaintext"]), os.Getenv("SLUICE_ACCEPT") != "")
}

func playStreamsScript(t *testing.T, client *asker, record bool) {
	const path = "testdata/streams_groups.txt"
	script, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s, macros := &scene{t: t, admin: client}, map[string]string{}
	lines := strings.Split(string(script), "\n")
	var played []string
	for i, line := range lines {
		verb, rest, _ := strings.Cut(os.Expand(line, func(name string) string { return macros[name] }), " ")
		if verb != "<" {
			played = append(played, line)
		}
		switch verb {
		case "let":
			name, text, _ := strings.Cut(rest, " ")
			macros[name] = text
		case "until":
			req := scriptedRequest(t, rest)
			must[kmsg.Response](s, req.GetVersion(), req)
		case ">":
			req := scriptedRequest(t, rest)
			got := "< " + essenceOf(on[kmsg.Response](client, req.GetVersion(), req))
			played = append(played, got)
			if !record && got != lines[i+1] {
				t.Errorf("%s:%d\n got %s\nwant %s", path, i+1, got, lines[i+1])
			}
		}
	}
	if record {
		if err := os.WriteFile(path, []byte(strings.Join(played, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

var scriptedField = regexp.MustCompile(`(\w+):`)

// scriptedRequest reads "API fields": JSON without the outer braces and the quotes of names.
func scriptedRequest(t *testing.T, text string) kmsg.Request {
	name, fields, _ := strings.Cut(text, " ")
	apis := SupportedAPIs()
	req := kmsg.RequestForKey(apis[slices.IndexFunc(apis, func(a Supported) bool { return a.Name == name })].Key)
	in := json.NewDecoder(strings.NewReader("{" + scriptedField.ReplaceAllString(fields, `"$1":`) + "}"))
	in.DisallowUnknownFields()
	if err := in.Decode(req); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return req
}

// inessential are the fields with prose, or with a zero value.
var inessential = regexp.MustCompile(`"(Version":\d+|(ErrorMessage|StatusDetail)":"(\\.|[^"])*"|\w+":(0|null|false|""|\{\}|\[0(,0){15}\])),?`)

func essenceOf(resp kmsg.Response) string {
	switch r := resp.(type) {
	case *kmsg.StreamsGroupHeartbeatResponse:
		r.EndpointInformationEpoch = min(r.EndpointInformationEpoch, 1) // members only send it back
	case *kmsg.StreamsGroupDescribeResponse:
		slices.SortFunc(r.Groups[0].Members, func(a, b kmsg.StreamsGroupDescribeResponseGroupMember) int {
			return strings.Compare(a.MemberID, b.MemberID)
		})
	}
	return strings.NewReplacer(`"`, "", ",}", "}").Replace(inessential.ReplaceAllString(dump(resp), ""))
}
