package kubernetes

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
)

const nameLabel = "app.kubernetes.io/name"

func newPreflight() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preflight STATEFULSET",
		Short: "Refuse an upgrade that does not fit the installed cluster",
		Long: `Compares the flags with what is installed, which helm template cannot do. If they fit, it removes
from the StatefulSet the record of an earlier drain, and options that OnDelete forbids.`,
		Example: `  sluice kubernetes preflight sluice --release sluice --replicas 3
  sluice kubernetes preflight shop-bus --release shop --app bus --replicas 3 --bootstrap-nodes 1`,
		Args: cobra.ExactArgs(1),
	}
	u := upgrade{installedCA: "/etc/sluice/cluster-ca.crt"}
	replicas, flags := withReplicas(cmd), cmd.Flags()
	flags.StringVar(&u.release, "release", "", "the Helm release's name")
	flags.StringVar(&u.caChecksum, "ca-checksum", "", "SHA-256 of the CA certificate that the chart has just generated")
	flags.StringVar(&u.app, "app", "sluice", "the pods' label "+nameLabel)
	flags.IntVar(&u.bootstrapNodes, "bootstrap-nodes", 3, "how many pods started the cluster")
	flags.BoolVar(&u.insecure, "insecure", false, "the cluster has no TLS and no logins")
	flags.BoolVar(&u.rollingUpdate, "rolling-update", false, "the update strategy is to be RollingUpdate, not OnDelete")
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *api, args []string) error {
		u.name, u.replicas = args[0], int(*replicas)
		return u.preflight(cmd.Context(), a)
	})
	return cmd
}

// upgrade is what a release is about to apply. Under Argo CD it may also be the install.
type upgrade struct {
	name, release, app       string
	caChecksum               string // empty unless the release has a newly generated Secret
	installedCA              string // a file, which is missing before the install
	replicas, bootstrapNodes int
	insecure, rollingUpdate  bool
}

func (u upgrade) preflight(ctx context.Context, a *api) error {
	if err := errors.Join(u.checkSecret(), u.checkBootstrap(ctx, a)); err != nil {
		return err
	}
	sets, err := list[statefulSet](ctx, a, a.statefulSetsPath(), map[string]string{"app.kubernetes.io/instance": u.release})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(sets, func(s statefulSet) bool { return s.Metadata.Name == u.name })
	if at < 0 {
		return errors.Join(u.checkName(ctx, a, sets), u.checkOrphans(ctx, a))
	}
	if app := sets[at].Metadata.Labels[nameLabel]; app != u.app {
		return fmt.Errorf("after this upgrade the Services would select no pod; set fullnameOverride: %s and nameOverride: %s", u.name, app)
	}
	if u.rollingUpdate {
		return a.patchStatefulSet(ctx, u.name, fmt.Sprintf(`{"metadata": {"annotations": {%q: null}}}`, drainedAnnotation))
	}
	// Kubernetes gave the StatefulSet of an earlier chart a default rollingUpdate. OnDelete
	// forbids that field, and a server-side apply cannot remove what it does not own.
	const patch = `{"metadata": {"annotations": {%q: null}}, "spec": {"updateStrategy": {"rollingUpdate": null}}}`
	return a.patchStatefulSet(ctx, u.name, fmt.Sprintf(patch, drainedAnnotation))
}

// checkBootstrap compares the upgrade with what the volumes were made with.
func (u upgrade) checkBootstrap(ctx context.Context, a *api) error {
	var kept struct {
		Data struct {
			Nodes    int  `json:",string"`
			Insecure bool `json:",string"`
		}
	}
	switch err := a.get(ctx, a.path("configmaps/"+u.name+"-bootstrap"), &kept); {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	case u.replicas < kept.Data.Nodes:
		return fmt.Errorf("replicas: this cluster was started with %d nodes and cannot have fewer", kept.Data.Nodes)
	case u.bootstrapNodes != kept.Data.Nodes:
		return fmt.Errorf("set bootstrapNodes: %d in the values: this cluster was started that way, and its volumes depend on it", kept.Data.Nodes)
	case u.insecure != kept.Data.Insecure:
		return fmt.Errorf("insecure: this cluster was installed with %t, and a rolling update cannot change that; install a new release", kept.Data.Insecure)
	}
	return nil
}

// checkSecret refuses to replace the CA, the cluster key and the passwords.
func (u upgrade) checkSecret() error {
	switch ca, err := os.ReadFile(u.installedCA); {
	case u.caChecksum == "" || errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case fmt.Sprintf("%x", sha256.Sum256(ca)) != u.caChecksum:
		return fmt.Errorf("the chart was rendered without access to the Secret %s-secrets, and would replace its keys and passwords; set secrets.create: hook", u.name)
	}
	return nil
}

// checkName refuses to rename a cluster: the new StatefulSet would get new, empty volumes.
// Only the operator can tell that from adding a second cluster to the release.
func (u upgrade) checkName(ctx context.Context, a *api, others []statefulSet) error {
	at := slices.IndexFunc(others, func(s statefulSet) bool { return s.Metadata.Annotations[replicasAnnotation] != "" })
	allowed := slices.ContainsFunc(others, func(s statefulSet) bool { return s.Metadata.Annotations[siblingAnnotation] == u.name })
	if at < 0 || allowed {
		return nil
	}
	if err := a.get(ctx, a.path("pods/"+u.name+"-0"), nil); !errors.Is(err, errNotFound) {
		return err // nil if only the StatefulSet was deleted, to grow its volumes
	}
	installed := others[at].Metadata
	return fmt.Errorf("this upgrade would start an empty cluster called %s; to keep the installed one, set fullnameOverride: %s and nameOverride: %s; "+
		"to add one, run kubectl annotate --overwrite statefulset %[2]s %[4]s=%[1]s", u.name, installed.Name, installed.Labels[nameLabel], siblingAnnotation)
}

// checkOrphans refuses a scale-down while the StatefulSet is deleted to grow its volumes.
// Nothing would drain the surplus pods.
func (u upgrade) checkOrphans(ctx context.Context, a *api) error {
	surplus := u.name + "-" + strconv.Itoa(u.replicas)
	switch err := a.get(ctx, a.path("pods/"+surplus), nil); {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("replicas: pod %s runs without its StatefulSet; upgrade with the former number first, then scale down", surplus)
}
