//go:build unix

package hdfs_test

import (
	"crypto/rand"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// superuserOf logs in with the cluster's own keytab. krb5 is put before the cluster's krb5.conf.
func superuserOf(t *testing.T, h *peers.HDFS, krb5 string, settings map[string]string) *hdfs.Client {
	t.Helper()
	values := map[string]string{"dfs.namenode.kerberos.principal": "hdfs/_HOST@SLUICE.TEST", "dfs.replication": "1", "dfs.blocksize": "256k"}
	maps.Copy(values, settings)
	conf := hadoopconf.Of(values)
	cfg, err := hdfs.Configure(conf, h.Values["nn.rpc"])
	if err != nil {
		t.Fatal(err)
	}
	first := filepath.Join(t.TempDir(), "krb5.conf")
	if err := os.WriteFile(first, []byte("[libdefaults]\n"+krb5), 0o600); err != nil {
		t.Fatal(err)
	}
	getenv := func(name string) string {
		return map[string]string{"KRB5_CONFIG": first + ":" + h.Values["krb5conf"]}[name]
	}
	if cfg.Security, err = hadoopsasl.New(conf, kerberos.Config{Principal: "hdfs/localhost", Keytab: h.Keytab("hdfs"), Getenv: getenv}); err != nil {
		t.Fatal(err)
	}
	c := hdfs.New(cfg)
	t.Cleanup(c.Close)
	return c
}

// roundTrip writes three blocks and reads them back.
func roundTrip(t *testing.T, c *hdfs.Client) {
	t.Helper()
	name, want := "/"+rand.Text(), randomBytes(600_001)
	must(t, writeFile(t, c, name, want))
	r, err := c.Open(t.Context(), name, 0)
	must(t, err)
	defer func() { _ = r.Close() }()
	got, err := io.ReadAll(r)
	must(t, err)
	sameBytes(t, name, got, want)
}

func TestSecureClusterAtEachProtection(t *testing.T) {
	tier.Full(t)
	h := peers.AsHDFS(peers.Start(t, "hdfs-secure"))
	at := func(level string) map[string]string {
		return map[string]string{"hadoop.rpc.protection": level, "dfs.data.transfer.protection": level}
	}
	for _, level := range []string{"authentication", "integrity", "privacy"} {
		t.Run(level, func(t *testing.T) { roundTrip(t, superuserOf(t, h, "", at(level))) })
	}
	for _, enctype := range []string{"aes128-cts", "aes256-sha2", "rc4-hmac", "des3-cbc-sha1"} {
		t.Run("session key "+enctype, func(t *testing.T) {
			h.KAdmin(t, "setstr", "hdfs/localhost", "session_enctypes", enctype+",aes256-cts")
			roundTrip(t, superuserOf(t, h, "default_tgs_enctypes = "+enctype, at("privacy")))
		})
	}
}

func TestSecureClusterThatEncryptsTransfers(t *testing.T) {
	tier.Full(t)
	h := peers.AsHDFS(peers.Start(t, "hdfs-secure", `HDFS_PROPERTIES=hadoop.rpc.protection=privacy
dfs.encrypt.data.transfer=true
dfs.encrypt.data.transfer.algorithm=rc4
dfs.encrypt.data.transfer.cipher.suites=AES/CTR/NoPadding
dfs.encrypt.data.transfer.cipher.key.bitlength=256`))
	roundTrip(t, superuserOf(t, h, "", map[string]string{"hadoop.rpc.protection": "privacy"}))
	if _, err := superuserOf(t, h, "", nil).Stat(t.Context(), "/"); err == nil || !strings.Contains(err.Error(), "set hadoop.rpc.protection as on the server") {
		t.Errorf("with too little protection: %v", err)
	}
}
