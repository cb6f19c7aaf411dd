package remoteconf

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// Location says where a configuration is, as flume-ng's options do. As there, ZooKeeper
// comes before URIs, and those before Files.
type Location struct {
	ZooKeeper, BasePath string // -z, -p
	URIs, Files         []string
	User, Password      string // for basic authentication
	ConfDir             string // the second place for relative Files

	Backup *Backup // nil: none is kept
	// Wait retries ZooKeeper until it has the configuration.
	Wait bool
	Log  *slog.Logger
}

// AddFlags declares the flags for ZooKeeper and for authentication.
func (l *Location) AddFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&l.ZooKeeper, "zkConnString", "z", "", "read the configuration from this ZooKeeper, as host:port,host:port/chroot")
	flags.StringVarP(&l.BasePath, "zkBasePath", "p", "/flume", "the znode that has one child per agent, holding its configuration")
	flags.StringVar(&l.User, "conf-user", "", "user for an http or https configuration URI")
	flags.StringVar(&l.Password, "conf-password", "", "password of --conf-user (SLUICE_CONF_PASSWORD)")
}

// UsesHTTP reports whether the configuration comes from a web server.
func (l *Location) UsesHTTP() bool { return l.ZooKeeper == "" && slices.ContainsFunc(l.URIs, IsHTTP) }

// Read returns def with the files of the configuration. Its errors carry exit codes.
func (l *Location) Read(ctx context.Context, def deploy.Definition) (deploy.Definition, error) {
	var s *source
	var err error
	switch {
	case l.ZooKeeper != "" && def.Agent == "":
		err = errors.New("-z needs -n NAME, which names the znode")
	case l.ZooKeeper != "":
		s, err = fromZooKeeper(l.ZooKeeper, l.BasePath, def.Agent)
	case l.UsesHTTP():
		s, err = l.fromURIs(def.Properties)
	default:
		return l.readLocal(def)
	}
	if err != nil {
		return def, &cli.UsageError{Err: err}
	}
	s.backup, s.log = l.Backup, l.Log
	if def.Files, err = s.first(ctx, l.Wait && l.ZooKeeper != ""); ctx.Err() != nil {
		return def, &cli.ExitError{Code: cli.ExitInterrupted}
	} else if err != nil {
		return def, &cli.ExitError{Code: cli.ExitUnreachable, Err: err}
	}
	def.Name, def.Paths, def.Remote = cmp.Or(def.DeclaredName(), def.Agent), s.names(), s
	return def, nil
}

func (l *Location) readLocal(def deploy.Definition) (deploy.Definition, error) {
	paths, err := l.LocalPaths()
	if err != nil {
		return def, &cli.UsageError{Err: err}
	}
	if def, err = deploy.ReadDefinition(def, paths...); err != nil {
		return def, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return def, nil
}

// LocalPaths are the files of a configuration that is on this machine.
func (l *Location) LocalPaths() (paths []string, err error) {
	for _, uri := range l.URIs {
		path, err := localPath(uri, l.ConfDir)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	if len(paths) > 0 {
		return paths, nil
	}
	if len(l.Files) == 0 {
		return nil, errors.New("no configuration named; want -f FILE, -u URI or -z ZOOKEEPER")
	}
	for _, p := range l.Files {
		if _, err := os.Stat(p); err != nil && IsHTTP(p) { // the error of a read would quote its query
			return nil, errors.New("-f takes a file; name an http or https URI with -u")
		}
		if _, err := os.Stat(p); os.IsNotExist(err) && l.ConfDir != "" && !filepath.IsAbs(p) {
			if inDir := filepath.Join(l.ConfDir, p); cli.FileText(inDir) != nil {
				p = inDir
			}
		}
		paths = append(paths, p)
	}
	return paths, nil
}
