package connectors

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestHBaseWithKerberos(t *testing.T) {
	tier.Full(t)
	h := startHBase(t, peers.Start(t, "hbase-secure"))
	agent := func(t *testing.T, protection string) *hbaseAgent {
		a := newHBaseAgent(t, newTableName(), "type = hbase2", "coalesceIncrements = true", "batchSize = 10000",
			"kerberosPrincipal = flume@"+h.Values["realm"], "kerberosKeytab = "+h.Keytab("flume"))
		site, err := os.ReadFile(filepath.Join(h.Values["conf"], "hbase-site.xml"))
		if err == nil {
			text := strings.Replace(string(site), "authentication,integrity,privacy", protection, 1)
			err = os.WriteFile(filepath.Join(a.dir, "hbase-site.xml"), []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		a.env = []string{"HBASE_CONF_DIR=" + a.dir, "KRB5_CONFIG=" + h.Values["krb5conf"]}
		h.do(t, "create", a.table, "f", "default8")
		return a
	}
	// Each level of protection, with one of the grants that must be enough.
	for protection, grant := range map[string]string{"authentication": "W", "integrity": "RW f", "privacy": "RW"} {
		t.Run(fmt.Sprintf("%s, grant %s", protection, grant), func(t *testing.T) {
			a := agent(t, protection)
			a.log(t, 5000) // a call is larger than a SASL message
			a.start(t)
			a.awaitHealth(t, "Insufficient permissions")
			a.verify(t, "Insufficient permissions")
			h.do(t, "grant", a.table, "flume", grant)
			a.awaitRows(t, h, "pCol")
			if a.verify(t, ""); h.scan(t, a.table)["sluice-verify"] != nil {
				t.Error("verifying has left a row")
			}
			a.Stop()
		})
	}
	t.Run("without a login", func(t *testing.T) {
		newHBaseAgent(t, "t", "type = hbase2", h.quorum()).verify(t, "set kerberosPrincipal")
	})
}
