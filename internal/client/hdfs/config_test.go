package hdfs

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
)

func TestAnAuthorityIsAnAddressOrANameService(t *testing.T) {
	conf := hadoopconf.Of(map[string]string{
		"dfs.ha.namenodes.prod": "a, b", "dfs.namenode.rpc-address.prod.a": "one:9000", "dfs.namenode.rpc-address.prod.b": "two",
		"dfs.namenode.rpc-address.single": "three:9001",
	})
	for authority, want := range map[string]string{
		"nn:9000": "nn:9000", "nn": "nn:8020", "[::1]": "[::1]:8020", "single": "three:9001",
		"prod": "one:9000 two:8020", "prod:8020": "one:9000 two:8020",
	} {
		if cfg, err := Configure(conf, authority); err != nil || strings.Join(cfg.NameNodes, " ") != want {
			t.Errorf("%s: got %q, %v; want %s", authority, cfg.NameNodes, err, want)
		}
	}
}

func TestClientSettingsAreRead(t *testing.T) {
	for text, want := range map[string]fs.FileMode{"": 0o022, "027": 0o027, "u=rwx,g=rx,o=": 0o027, "ug=rwx,o=rx": 0o002} {
		cfg, err := Configure(hadoopconf.Of(map[string]string{
			"fs.permissions.umask-mode": text, "dfs.replication": "2", "dfs.blocksize": "64m", "dfs.client.use.datanode.hostname": "true",
		}), "nn")
		if err != nil || cfg.Umask != want || cfg.Replication != 2 || cfg.BlockSize != 64<<20 || !cfg.UseHostname {
			t.Errorf("umask %q: got %+v, %v", text, cfg, err)
		}
	}
}

func TestABadSettingIsRefusedByName(t *testing.T) {
	for key, value := range map[string]string{
		"dfs.replication": "0", "dfs.blocksize": "1000", "fs.permissions.umask-mode": "u=rwz", "dfs.ha.namenodes.nn": "a",
	} {
		if _, err := Configure(hadoopconf.Of(map[string]string{key: value}), "nn"); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s = %s: got %v", key, value, err)
		}
	}
}
