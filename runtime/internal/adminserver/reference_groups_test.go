package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/access"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/groups"
)

const (
	groupsPaging      = "`offset`: how many to skip; `limit`: 50 by default, 1,000 at most"
	groupsResetErrors = "403 the caller's ACLs do not allow it; 404 no such group or topic; 422 the group has members or is a share group"
	accessErrors      = "403 the caller's ACLs do not allow it; 404 the node has no broker"
	accessUserErrors  = "403 the caller's ACLs, or the [rule for users with a role](../secure/admin-access.md#passwords-of-users-with-a-role), do not allow it; 404 the node has no broker"
)

var _ = func() bool {
	return true
}()

var _ = describe(map[string]routeDoc{
	"GET /api/v1/groups": {
		summary: "A page of the cluster's groups, with their lag.",
		query: "`q`: a part of the name of the group or of one of its topics; `only`: active, empty or lagging; " +
			"`sort`: name, type, state, members, lag or seconds, after a - for descending; " + groupsPaging,
		response: groups.GroupList{}, errors: "404 the node has no broker",
	},
	"GET /api/v1/group": {
		summary: "One group, with a page each of its partitions and its members.",
		query: "`name`: the group; `q`: a part of a topic, member, client or host; `sort`: topic, lag or seconds, for the partitions; " +
			"`offset`: how many partitions to skip; `memberOffset`: how many members to skip; `limit`: 50 of each by default, 1,000 at most",
		response: groups.GroupDetail{}, errors: "404 no such group; 503 it has no coordinator",
	},
	"GET /api/v1/group/lag": {
		summary: "A group's lag over the last hour, gathered from all nodes.",
		query:   "`name`: the group; `local`: true for only what this node has recorded", response: groups.LagHistory{},
	},
	"GET /api/v1/group/reset/preview": {
		summary: "Where a reset would put each offset of a group. Changes nothing. Needs the ACL Describe on the group and its topics.",
		query: "`name`: the group; `to`: as for sluice group seek, one of earliest, latest, an offset N, -N before the end, +N or ~N from the committed offset, and @TIME in RFC 3339 or in ms since the epoch; " +
			"`topic`: only this one, by default all partitions with a committed offset; `partitions`: only these of the topic, as in 0,3",
		response: groups.ResetPreview{}, errors: groupsResetErrors + ", or a partition has no leader",
	},
	"POST /api/v1/group/reset": {
		summary: "Commits exactly the offsets of a preview, at most 20,000. Needs the ACL Read on the group and its topics.",
		request: groups.GroupReset{}, response: struct{}{},
		errors: groupsResetErrors + ", a committed offset is not `before`, or `after` is outside its partition",
	},
	"POST /api/v1/group/delete": {
		summary: "Deletes the group `name` with its offsets. Needs the ACL Delete on it.",
		request: admin.Named{}, response: struct{}{}, errors: "403 the caller's ACLs do not allow it; 404 no such group; 422 it has members",
	},

	"GET /api/v1/users": {
		summary: "A page of the SCRAM users, and of the others that have a role on this node. Needs the ACL Describe on the cluster.",
		query:   "`q`: a part of the name; " + groupsPaging, response: access.UserList{}, errors: accessErrors,
	},
	"POST /api/v1/user/create": {
		summary: "Creates a SCRAM user. This and the next two need the ACLs Describe and Alter on the cluster.",
		request: access.NewUser{}, response: struct{}{}, errors: accessUserErrors + "; 422 the user exists, or a field is not valid",
	},
	"POST /api/v1/user/password": {
		summary: "Changes a user's password, for each of its mechanisms.",
		request: access.UserPassword{}, response: struct{}{}, errors: accessUserErrors + "; 422 no such user, or the password is not valid",
	},
	"POST /api/v1/user/delete": {
		summary: "Deletes the credentials of the user `name`. Its ACLs stay.",
		request: admin.Named{}, response: struct{}{}, errors: accessUserErrors + "; 422 no such user",
	},
	"GET /api/v1/acls": {
		summary: "A page of the ACLs. Needs the ACL Describe on the cluster.",
		query: "`q`: a part of the principal, resource name, host, operation or permission; `type`: TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID; " +
			"`sort`: resource or principal, after a - for descending; " + groupsPaging,
		response: access.ACLList{}, errors: accessErrors + "; 422 no such type",
	},
	"POST /api/v1/acl/create": {
		summary: "Adds an ACL. Needs the ACL Alter on the cluster.",
		request: admin.ACL{}, response: struct{}{}, errors: accessErrors + "; 422 the ACL is not valid or could never apply, or the node has no authorizer",
	},
	"POST /api/v1/acl/delete": {
		summary: "Removes exactly one ACL. Needs the ACL Alter on the cluster.",
		request: admin.ACL{}, response: struct{}{}, errors: accessErrors + "; 422 no such ACL, or the node has no authorizer",
	},
	access.AuditRoute: {
		summary: "Lines of the node's [audit log](../secure/audit.md), newest first. One request searches 16 MiB at most, so a page may be short or empty and still have `next`.",
		query: "`q`: a part of any text of a line; `type`: login, denial, change, intent, gap, or failed for all that is not ok; " +
			"`reads`: true to include the reads of the log itself; `cursor`: the previous page's next; `limit`: 50 by default, 1,000 at most",
		response: access.AuditPage{}, errors: "400 the cursor's file has been rotated out",
	},
	access.AuditRoute + "/verify": {
		summary:  "Checks the hash chain of the node's audit log, as `sluice audit verify` does.",
		response: access.AuditChain{}, errors: "404 the node keeps no audit log in a file",
	},
})
