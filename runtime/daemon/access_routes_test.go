package daemon_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

func TestAccessRoutesNeedTheRoleAndTheACLAndAreAudited(t *testing.T) {
	tier.Slow(t)
	var logPath string
	n := groupsStart(t, func(o *daemon.Options) { logPath = config.AuditPath(o.Config.Dir) })
	const rule = `{"type":"CLUSTER","name":"kafka-cluster","pattern":"LITERAL","principal":"User:ops","host":"*","operation":"ALTER","permission":"ALLOW"}`
	const carol = `{"name":"carol","password":"a secret"}`
	for route, body := range map[string]string{
		"acl/create": rule, "acl/delete": rule, "user/create": carol, "user/password": carol, "user/delete": `{"name":"ops"}`, "audit": "", "audit/verify": "",
	} {
		n.call("bob", route, body, 403, `admin role`)
	}
	n.call("bob", "users", "", 403, `ACL that allows Describe on the cluster`)
	n.call("bob", "acls", "", 403, `ACL that allows Describe on the cluster`)
	n.call("ops", "acl/create", rule, 403, `ACL that allows Alter on the cluster`)

	n.call("root", "acl/create", strings.Replace(rule, "ALTER", "READ", 1), 422, `READ is not an operation on a CLUSTER`)
	n.call("root", "acl/create", strings.Replace(rule, "*", "example.com", 1), 422, `want an IP address`)
	n.call("root", "acl/create", rule, 200, ``)
	n.call("root", "acl/delete", strings.Replace(rule, "ALTER", "ANY", 1), 422, `Invalid operation`)
	n.call("ops", "acls?q=OPS&type=CLUSTER", "", 200, `"principal":"User:ops".*"total":1,"authorizer":true`)
	n.call("ops", "acls?type=TOPIC", "", 200, `"total":0`)

	n.call("ops", "user/create", carol, 200, ``)
	n.call("ops", "user/create", carol, 422, `exists`)
	n.call("ops", "user/password", `{"name":"carol","password":""}`, 422, `1 to 1024 bytes`)
	n.call("ops", "users", "", 200, `"bob".*"role":"reader".*"carol","mechanisms":\["SCRAM-SHA-256","SCRAM-SHA-512"\],"superUser":false.*"root".*"role":"admin","superUser":true`)
	n.call("ops", "user/password", `{"name":"bob","password":"another secret"}`, 200, ``)
	n.call("bob:another secret", "groups", "", 200, ``)
	n.call("", "user/password", `{"name":"root","password":"first"}`, 401, `log in`)
	n.call("ops", "user/delete", `{"name":"carol"}`, 200, ``)
	n.call("ops", "users?q=carol", "", 200, `"total":0`)
	n.call("ops", "acl/delete", rule, 200, ``)
	n.call("root", "acl/delete", rule, 422, `no such ACL`)

	n.call("ops", "audit?type=change&q=createacls&limit=1", "", 200, `"principal":"User:root".*"Allow Alter to User:ops from host \*, literal","intact":true}\],"next":"`)
	n.call("ops", "audit?type=failed&q=user/create", "", 200, `"type":"change".*status 422.*"type":"denial".*User:bob`)
	n.call("ops", "audit?type=change&q=v1/audit", "", 200, `"lines":\[\]`)
	n.call("ops", "audit?type=change&q=v1/audit&reads=true", "", 200, `"request":"GET /api/v1/audit"`)
	n.call("ops", "audit?cursor=x", "", 400, `start again`)
	n.call("ops", "audit/verify", "", 200, `"intact":true,.*"firstSeq":1`)
	log, err := os.ReadFile(logPath)
	if err != nil || bytes.Contains(log, []byte("secret")) {
		t.Fatalf("the audit log holds a password, or %v:\n%s", err, log)
	}
	if err := os.WriteFile(logPath, bytes.Replace(log, []byte("carol"), []byte("david"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	n.call("ops", "audit/verify", "", 200, `"intact":false,"problem":".*audit.log:\d+: .*modified`)
}

func TestAccessAnAnonymousAdminCannotTakeOverAUserWithARole(t *testing.T) {
	n := groupsStart(t, func(o *daemon.Options) {
		o.Config.HTTPAccess.Admins, o.Config.HTTPAccess.TrustOwner = []string{"User:ANONYMOUS"}, new(false)
		o.Config.Kafka.Configs, o.Config.Audit.Log = nil, "off"
	})
	n.call("", "user/password", `{"name":"bob","password":"mine"}`, 403, `has a role in the admin API`)
	n.call("", "user/delete", `{"name":"bob"}`, 403, `has a role in the admin API`)
	n.call("", "user/delete", `{"name":"ops"}`, 200, ``)
	n.call("", "acls", "", 200, `"authorizer":false`)
	n.call("", "audit", "", 200, `"output":"off"`)
	n.call("", "audit/verify", "", 404, `--audit-log`)
}
