package adminserver

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// The routes that need only their role.
var (
	// noACL is for what no Kafka request does.
	noACL = needs{{note: "none"}}
	// monitoring is for statistics and health; see visible.go.
	monitoring = needs{{note: "none; a reader's answer names only the topics and groups that the caller may describe"}}
)

const leftOut = "others are left out"

// Topics, records and schemas.
var (
	toListTopics     = needs{byHandler(acl.Describe, acl.Topic, "Metadata").noted(leftOut)}
	toDescribeTopic  = needs{onParameter(acl.Describe, acl.Topic, "Metadata", "topic"), listedGroups}
	toReadConfigs    = needs{byHandler(acl.DescribeConfigs, acl.Topic, "DescribeConfigs")}
	toAlterConfigs   = needs{byHandler(acl.AlterConfigs, acl.Topic, "IncrementalAlterConfigs")}
	toCreateTopic    = needs{byHandler(acl.Create, acl.Topic, "CreateTopics").orOnCluster()}
	toDeleteTopic    = needs{byHandler(acl.Delete, acl.Topic, "DeleteTopics").orOnCluster()}
	toScaleTopic     = needs{byHandler(acl.Alter, acl.Topic, "CreatePartitions")}
	toReadRecords    = needs{byHandler(acl.Read, acl.Topic, "Fetch")}
	toProduce        = needs{byHandler(acl.Write, acl.Topic, "Produce")}
	toListSchemas    = needs{byHandler(acl.Describe, acl.Topic, "").noted("on the subject's topic; " + leftOut)}
	toDescribeSchema = needs{byHandler(acl.Describe, acl.Topic, "").noted("on the subject's topic")}
	toReadHistory    = needs{on(acl.Describe, acl.Topic, "ListOffsets", func(_ *Server, r *http.Request) []string {
		name, isTopic := strings.CutPrefix(r.URL.Query().Get("of"), "topic:")
		return nameIf(isTopic, name)
	}).noted("for a topic")}
)

// Groups of any type.
var (
	listedGroups    = byHandler(acl.Describe, acl.Group, "ListGroups").orOnCluster().noted(leftOut)
	listedOffsets   = byHandler(acl.Describe, acl.Topic, "OffsetFetch").noted(leftOut)
	toListGroups    = needs{listedGroups, byHandler(acl.Describe, acl.Group, "OffsetFetch").noted("only to see its members and lag"), listedOffsets}
	toDescribeGroup = needs{onParameter(acl.Describe, acl.Group, "OffsetFetch", "name"), listedOffsets}
	toReadGroupLag  = needs{onParameter(acl.Describe, acl.Group, "OffsetFetch", "name"), on(acl.Describe, acl.Topic, "OffsetFetch", (*Server).topicsOfGroup).noted("on each of the group's")}
	toPreviewReset  = needs{byHandler(acl.Describe, acl.Group, "OffsetFetch"), byHandler(acl.Describe, acl.Topic, "OffsetFetch")}
	toResetGroup    = needs{byHandler(acl.Read, acl.Group, "OffsetCommit"), byHandler(acl.Read, acl.Topic, "OffsetCommit")}
	toDeleteGroup   = needs{byHandler(acl.Delete, acl.Group, "DeleteGroups")}
	toSeeOverview   = slices.Concat(toListTopics, toListGroups[:2])
)

// Users and ACLs.
var (
	toListUsers  = needs{byHandler(acl.Describe, acl.Cluster, "DescribeUserScramCredentials")}
	toAlterUsers = needs{byHandler(acl.Alter, acl.Cluster, "AlterUserScramCredentials")}
	toListACLs   = needs{byHandler(acl.Describe, acl.Cluster, "DescribeAcls")}
	toCheckACL   = needs{onCluster(acl.Describe, "DescribeAcls")}
	toCreateACL  = needs{byHandler(acl.Alter, acl.Cluster, "CreateAcls")}
	toDeleteACL  = needs{byHandler(acl.Alter, acl.Cluster, "DeleteAcls")}
	// Whoever has a join token acts as its principal.
	toCreateJoinToken = needs{on(acl.CreateTokens, acl.User, "CreateDelegationToken", func(_ *Server, q *admin.JoinTokenRequest) []string {
		return nameIf(q.Principal != "", q.Principal)
	}).noted("with `principal`")}
)

// The cluster.
var (
	toAlterCluster   = needs{onCluster(acl.Alter, "")}
	toDescribeQuorum = needs{onCluster(acl.Describe, "DescribeQuorum")}
	toDescribeDisks  = needs{onCluster(acl.Describe, "DescribeLogDirs")}
	toAlterDisks     = needs{onCluster(acl.Alter, "AlterReplicaLogDirs")}
	toReadSettings   = needs{onCluster(acl.DescribeConfigs, "DescribeConfigs")}
	toListMoves      = needs{onCluster(acl.Describe, "ListPartitionReassignments")}
	toReassign       = needs{onCluster(acl.Alter, "AlterPartitionReassignments")}
	toThrottle       = needs{onCluster(acl.AlterConfigs, "IncrementalAlterConfigs")}
	toBalanceCounts  = slices.Concat(toListMoves, needs{
		onClusterIf(acl.Alter, "AlterPartitionReassignments", func(b *admin.Balancing) bool { return !b.DryRun }).noted("without `dryRun`"),
	})
	toStartBalance = slices.Concat(toReassign, needs{
		onClusterIf(acl.AlterConfigs, "IncrementalAlterConfigs", func(o *admin.BalanceOptions) bool { return o.ThrottleBytesPerSecond != nil }).noted("with a throttle"),
	})
	toTakeInventory = needs{
		onCluster(acl.Describe, "DescribeAcls"), onCluster(acl.DescribeConfigs, "DescribeClientQuotas"),
		onEvery(acl.Describe, acl.Group, "OffsetFetch"), onEvery(acl.Describe, acl.Topic, "OffsetFetch"), onEvery(acl.DescribeConfigs, acl.Topic, "DescribeConfigs"),
	}
	// The tier has the names of a restore's topics, which the request may give by id.
	toRestore = needs{
		onCluster(acl.Alter, "CreateAcls"), onEvery(acl.Create, acl.Topic, "CreateTopics").orOnCluster(),
		on(acl.Delete, acl.Topic, "DeleteTopics", func(_ *Server, q *admin.TierRestore) []string {
			return nameIf(q.ReplaceExisting, every)
		}).orOnCluster().noted("on all, with `replaceExisting`"),
	}
)

// Topologies. Their agents have ACLs of their own.
var (
	toDeploy = needs{
		on(acl.Create, acl.Topic, "CreateTopics", (*Server).createdTopics).orOnCluster().noted("for a new topic"),
		on(acl.Alter, acl.Topic, "CreatePartitions", (*Server).grownTopics).noted("to add partitions"),
		on(acl.AlterConfigs, acl.Topic, "IncrementalAlterConfigs", (*Server).reconfiguredTopics).noted("to change its configs, or its subject's compatibility"),
		on(acl.Write, acl.Topic, "", (*Server).topicsOfChangedSchemas).noted("to change its subject"),
	}
	toPlan         = needs{toShowEdits(func(o admin.Outcome) []string { return editedTopics(o.Plan) })}
	toPlanRollback = needs{toShowEdits(func(b deploy.RolledBack) []string { return editedTopics(b.Plan) })}
)

func toShowEdits[Answer any](topics func(Answer) []string) need {
	return on(acl.DescribeConfigs, acl.Topic, "DescribeConfigs", func(_ *Server, a Answer) []string { return topics(a) }).noted("if its configs would change")
}

const (
	ofEvents  = "on each that the events come from"
	ofLetters = "on each that the letters come from"
)

// Events, which may be the records of a topic.
var (
	toOpenTap     = needs{on(acl.Read, acl.Topic, "Fetch", (*Server).topicsOfNewTap).noted(ofEvents)}
	toPollTap     = needs{on(acl.Read, acl.Topic, "Fetch", (*Server).topicsOfOpenTap).noted(ofEvents)}
	toReadLetters = needs{on(acl.Read, acl.Topic, "Fetch", func(s *Server, r *http.Request) []string {
		return s.topicsOfLetters(r.URL.Query().Get("queue"))
	}).noted(ofLetters)}
	toEditLetter = needs{
		on(acl.Read, acl.Topic, "Fetch", func(s *Server, q *admin.DeadLetterEdit) []string { return s.topicsOfLetters(q.Queue) }).noted(ofLetters),
		on(acl.Write, acl.Topic, "Produce", (*Server).topicsOfEdit).noted("on each that the letter would go to"),
	}
	// How many letters a filter selects tells what is in them.
	toRedrive = needs{
		on(acl.Read, acl.Topic, "Fetch", func(s *Server, q *admin.DeadLetterRedrive) []string {
			return nameIf(q.Topic != "" || q.Where != "", s.topicsOfLetters(q.Queue)...)
		}).noted(ofLetters + ", with `topic` or `where`"),
		on(acl.Write, acl.Topic, "Produce", func(_ *Server, q *admin.DeadLetterRedrive) []string { return nameIf(q.Topic != "", q.Topic) }).noted("with `topic`"),
	}
	toPurge = needs{on(acl.Read, acl.Topic, "Fetch", func(s *Server, q *admin.DeadLetterPurge) []string {
		return nameIf(q.Where != "", s.topicsOfLetters(q.Queue)...)
	}).noted(ofLetters + ", with `where`")}
)

// Links act as the node, so their ACLs are checked when they are told what to do.
var (
	toReadMirrors = on(acl.Read, acl.Topic, "Fetch", func(s *Server, q *linkapi.LinkRequest) []string {
		return s.o.Links.Topics(q.Name)
	}).noted("on each of the link's")
	// linkNeeds has a row for each of link.Operations.
	linkNeeds = map[string]needs{
		"plan":     {onCluster(acl.Describe, "DescribeAcls"), onCluster(acl.DescribeConfigs, "DescribeConfigs")},
		"create":   toMirror(true),
		"update":   toMirror(true),
		"import":   toMirror(false),
		"reverse":  append(toMirror(false), onEvery(acl.Delete, acl.Topic, "DeleteRecords")),
		"verify":   {toReadMirrors},
		"pause":    toAlterCluster,
		"resume":   toAlterCluster,
		"failover": toAlterCluster,
		"promote": append(slices.Clone(toAlterCluster), on(acl.Read, acl.Topic, "Fetch", func(s *Server, q *linkapi.LinkRequest) []string {
			return nameIf(q.CopyBack != nil && *q.CopyBack, s.o.Links.Topics(q.Name)...)
		}).noted("on each of the link's, with `copyBack`")),
		"rollback": append(slices.Clone(toAlterCluster), toReadMirrors),
		"delete": append(slices.Clone(toAlterCluster), on(acl.Delete, acl.Topic, "DeleteTopics", func(s *Server, q *linkapi.LinkRequest) []string {
			return nameIf(q.DeleteTopics, s.o.Links.Topics(q.Name, linkapi.Mirroring, linkapi.Frozen)...)
		}).orOnCluster().noted("on each mirror, with `deleteTopics`")),
		"allow-standby": toAlterCluster,
	}
)

// toMirror is what a client would need to copy topics with their offsets, ACLs and quotas. bySettings
// says that the request's settings limit what is copied.
func toMirror(bySettings bool) needs {
	// A request that asks about a job has no settings, and starts nothing.
	copies := func(q *linkapi.LinkRequest, what string) bool {
		return q.Job == "" && (!bySettings || !slices.Contains(q.Skip, what))
	}
	names := func(_ *Server, q *linkapi.LinkRequest) []string {
		isPattern := func(topic string) bool { return regexp.QuoteMeta(topic) != topic }
		if !bySettings || len(q.Topics) == 0 || q.Standby || slices.ContainsFunc(q.Topics, isPattern) {
			return nameIf(q.Job == "", every)
		}
		return q.Topics
	}
	note := "on all"
	if bySettings {
		note = "on each in `topics`; on all for a pattern or a standby"
	}
	return needs{
		onCluster(acl.Alter, "CreateAcls"),
		onClusterIf(acl.AlterConfigs, "AlterClientQuotas", func(q *linkapi.LinkRequest) bool { return copies(q, "quotas") || q.Standby }).noted("to copy quotas or configs"),
		on(acl.Create, acl.Topic, "CreateTopics", names).orOnCluster().noted(note),
		on(acl.Write, acl.Topic, "Produce", names).noted("on the same"),
		on(acl.Read, acl.Topic, "OffsetCommit", names).noted("on the same"),
		on(acl.Read, acl.Group, "OffsetCommit", func(_ *Server, q *linkapi.LinkRequest) []string {
			return nameIf(copies(q, "groups"), every)
		}).noted("on all, to copy offsets"),
	}
}
