package remotedir

import (
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/topologies"
)

// callTimeout bounds a call to a store, and a read that makes no progress.
const callTimeout = 30 * time.Second

// location is a store, and who reads it.
type location struct {
	hadoopconf.Path
	hadoop    hadoopconf.Conf
	login     kerberos.Config
	proxyUser string
}

// stores opens a store by its scheme. None of them connects yet.
// As a variable, it would link them into every program that imports the package.
func stores() map[string]func(location) (Store, error) {
	return map[string]func(location) (Store, error){
		"hdfs": openHDFS, "webhdfs": openWebHDFS, "swebhdfs": openWebHDFS, "s3": openS3, "s3a": openS3, "s3n": openS3,
	}
}

func locate(s topologies.Settings) (at location, err error) {
	at.login = kerberos.Config{Principal: strings.TrimSpace(s.String("kerberosPrincipal")), Keytab: s.Path("kerberosKeytab")}
	at.proxyUser = strings.TrimSpace(s.String("proxyUser"))
	if at.Path, err = hadoopconf.ParsePath(s.Path("spoolDir")); err != nil {
		return at, err
	}
	if stores()[at.Scheme] == nil {
		return at, fmt.Errorf("cannot read from %s://; use hdfs://, webhdfs://, s3a://, or a local path without a scheme", at.Scheme)
	}
	if at.hadoop, err = hadoopconf.Load(); err != nil {
		return at, fmt.Errorf("read Hadoop's configuration: %w", err)
	}
	if at.Path, err = at.hadoop.Qualify(at.Path, hadoopconf.User()); err != nil {
		return at, err
	}
	return at, at.CheckHost()
}
