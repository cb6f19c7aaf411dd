package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
)

// nodeSecurity is who may connect to the node, what they may do, and the record of it.
// It needs no lock, since no field changes after Open. Users and ACLs are read from the metadata.
type nodeSecurity struct {
	config     config.Node
	log        *slog.Logger
	Certs      *certs.Watcher
	sasl       sasl.Node
	Authorizer *acl.Authorizer // nil without authorizer.class.name
	Access     *httpauth.Guard
	audit      *audit.Log               // may be nil
	metadata   func() *controller.Image // returns nil while the node has no broker
}

func newSecurity(c config.Node, log *slog.Logger, acls acl.Config, cluster *membership) *nodeSecurity {
	sec := &nodeSecurity{config: c, log: log, Certs: certs.NewWatcher(log), sasl: newSASL(cluster.currentMetadata, log), metadata: cluster.metadata}
	if acls.Enabled {
		sec.Authorizer = acl.New(acls, cluster.metadata)
	}
	return sec
}

func (sec *nodeSecurity) storesUsers() bool {
	image := sec.metadata()
	return image != nil && image.Users().Any()
}

// listenerTLS loads the certificates of l, and has them watched.
func (sec *nodeSecurity) listenerTLS(l config.Listener) (*kafka.TLS, error) {
	return sec.serverTLS(listenerProps(sec.config.Kafka, l), l.Protocol)
}

func (sec *nodeSecurity) serverTLS(p security.Props, protocol security.Protocol) (*kafka.TLS, error) {
	server, err := certs.NewServer(p, protocol)
	if err != nil {
		return nil, err
	}
	sec.Certs.Add(p.Listener, server)
	return &kafka.TLS{Certs: server, Listener: p.Listener}, nil
}

func (sec *nodeSecurity) tlsStatus() (all []nodestats.TLSStatus) {
	for _, endpoint := range sec.Certs.Status() {
		status := nodestats.TLSStatus{Listener: endpoint.Name, Failures: map[string]int64{}}
		for reason, count := range endpoint.Failures {
			status.Failures[string(reason)] = count
		}
		for _, s := range endpoint.Stores {
			store := nodestats.TLSStore{Kind: s.Kind, Expires: s.Expires}
			if s.ReloadErr != nil {
				store.ReloadError = s.ReloadErr.Error()
			}
			status.Stores = append(status.Stores, store)
		}
		all = append(all, status)
	}
	return all
}

// openAudit returns the node's audit log, which is nil if it has none, and records the start.
func openAudit(o Options, tree *supervise.Tree) (*audit.Log, error) {
	c := o.Config
	options := audit.Options{Path: c.Audit.Log, MaxBytes: c.Audit.MaxBytes, Node: c.Name, Log: o.Log, Tree: tree}
	switch {
	case c.Audit.Log == "off", c.Audit.Log == "" && !hasUsers(c):
		return nil, nil
	case c.Audit.Log == "stderr":
		options.Stream = os.Stderr
	case c.Audit.Log == "":
		options.Path = config.AuditPath(c.Dir)
	}
	log, err := audit.Open(options)
	if err != nil {
		return nil, fmt.Errorf("--audit-log: %w", err)
	}
	log.Record(audit.Event{Type: audit.Change, OK: true, Request: "start", Resource: "Node:" + c.Name, Detail: settingsDigest(c) + " version " + o.Version})
	return log, nil
}

// settingsDigest shows whether a restart changed the settings. Secrets are left out, or
// the hash would let its reader test guesses.
func settingsDigest(c config.Node) string {
	c.Kafka.Configs = maps.Clone(c.Kafka.Configs)
	for name := range c.Kafka.Configs {
		if topologies.IsSecret(name) {
			c.Kafka.Configs[name] = ""
		}
	}
	text, _ := json.Marshal(c) // plain data
	return fmt.Sprintf("sha256:%x", sha256.Sum256(text))
}

func (sec *nodeSecurity) auditStatus() *admin.AuditStatus {
	if sec.audit == nil {
		return nil
	}
	status := admin.AuditStatus(sec.audit.Stats())
	return &status
}

// closeAudit comes last in a stop. A start without a stop before it follows a crash.
func (sec *nodeSecurity) closeAudit() error {
	sec.audit.Record(audit.Event{Type: audit.Change, OK: true, Request: "stop", Resource: "Node:" + sec.config.Name})
	return sec.audit.Close()
}

// privileged are the principals to which the node's settings give rights. Whoever sets the
// password of one has those rights, so an ACL is not enough for that: on an open cluster
// anyone can create it.
type privileged struct {
	roles map[security.Principal]httpauth.Role
	super map[security.Principal]bool
}

func newPrivileged(c config.Node) (privileged, error) {
	authorizer, err := acl.ParseConfig(c.Kafka.Configs)
	if err != nil {
		return privileged{}, err
	}
	roles := map[security.Principal]httpauth.Role{}
	for _, p := range c.HTTPAccess.Readers {
		roles[security.Principal(p)] = httpauth.Reader
	}
	for _, p := range c.HTTPAccess.Admins {
		roles[security.Principal(p)] = httpauth.Admin
	}
	for p := range authorizer.SuperUsers {
		// Kafka's files name ANONYMOUS for a PLAINTEXT controller listener, and * is no wildcard there.
		if p != security.Anonymous && p != httpauth.AnyUser {
			roles[p] = httpauth.Admin
		}
	}
	return privileged{roles, authorizer.SuperUsers}, nil
}

// MayAlter reports whether by may create, change or delete the credentials of user.
func (p privileged) MayAlter(by, user security.Principal) bool {
	named := p.super[user] || p.roles[user] > 0
	if by == security.Anonymous { // even as a super user, it has no role in the admin API
		return !named && p.roles[httpauth.AnyUser] <= p.roles[security.Anonymous]
	}
	// A role of User:* gives by nothing new.
	return !named || by == user || p.super[by] || max(p.roles[by], p.roles[httpauth.AnyUser]) == httpauth.Admin
}

// tokenService is the node's part in delegation tokens.
type tokenService struct {
	current atomic.Pointer[delegation.Tokens] // nil until the node's metadata is current
	cancel  atomic.Pointer[func()]            // nil until then too
}

func (s *tokenService) start(env *environment, metadata controller.Ref) error {
	config, err := delegation.ReadConfig(env.Config.Kafka.Configs, env.Config.DelegationTokenKeyFile)
	if err != nil {
		return err
	}
	tokens := delegation.New(config, metadata)
	s.current.Store(tokens)
	sweeper := tokens.Sweeper(env.Log, env.Config.Kafka.Listen != "")
	startSweeper := sync.OnceFunc(func() {
		if err := sweeper.Start(env.tree, nil); err != nil {
			env.Log.Error("cannot start removing expired delegation tokens; restart the node", "err", err)
		}
	})
	// A node without a key needs the sweeper only once its cluster has tokens.
	unwatch := metadata.Watch(func(image *controller.Image) {
		if tokens.Enabled() || delegation.Stored(image) > 0 {
			startSweeper()
		}
	})
	s.cancel.Store(new(func() {
		unwatch()
		sweeper.Stop()
	}))
	return nil
}

func (s *tokenService) stop() {
	if cancel := s.cancel.Load(); cancel != nil {
		(*cancel)()
	}
}

// keys returns the keys that encrypt the store, or nil.
func (o Options) keys() (*encryption.Keyring, error) {
	path := o.Config.EncryptionKeyFile
	if path == "" {
		return o.Keys, nil
	}
	keys, err := encryption.ReadKeyFile(path)
	if err == nil && isWithin(path, o.Config.Dir) {
		o.Log.Warn("the encryption key file is in the data directory, so whoever gets the disk or a copy can read the data; move it to another volume", "file", path)
	}
	return keys, err
}

func isWithin(path, dir string) bool {
	resolve := func(p string) string {
		if target, err := filepath.EvalSymlinks(p); err == nil {
			p = target
		}
		abs, _ := filepath.Abs(p) // without a working directory nothing was opened
		return abs
	}
	rel, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(rel)
}
