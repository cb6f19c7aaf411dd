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
)

// NameLabel is the label by which the chart's Services select their pods.
const NameLabel = "app.kubernetes.io/name"

// Upgrade is what a release is about to apply. Under Argo CD it may also be the install.
type Upgrade struct {
	Name, Release, App       string
	CAChecksum               string // empty unless the release has a newly generated Secret
	InstalledCA              string // a file, which is missing before the install
	Replicas, BootstrapNodes int
	Insecure, RollingUpdate  bool
}

// Preflight refuses an upgrade that does not fit the installed cluster, and else prepares the StatefulSet for it.
func (u Upgrade) Preflight(ctx context.Context, a *API) error {
	if err := errors.Join(u.checkSecret(), u.checkBootstrap(ctx, a)); err != nil {
		return err
	}
	sets, err := list[statefulSet](ctx, a, a.statefulSetsPath(), map[string]string{"app.kubernetes.io/instance": u.Release})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(sets, func(s statefulSet) bool { return s.Metadata.Name == u.Name })
	if at < 0 {
		return errors.Join(u.checkName(ctx, a, sets), u.checkOrphans(ctx, a))
	}
	if app := sets[at].Metadata.Labels[NameLabel]; app != u.App {
		return fmt.Errorf("after this upgrade the Services would select no pod; set fullnameOverride: %s and nameOverride: %s", u.Name, app)
	}
	if u.RollingUpdate {
		return a.patchStatefulSet(ctx, u.Name, fmt.Sprintf(`{"metadata": {"annotations": {%q: null}}}`, drainedAnnotation))
	}
	// Kubernetes gave the StatefulSet of an earlier chart a default rollingUpdate. OnDelete
	// forbids that field, and a server-side apply cannot remove what it does not own.
	const patch = `{"metadata": {"annotations": {%q: null}}, "spec": {"updateStrategy": {"rollingUpdate": null}}}`
	return a.patchStatefulSet(ctx, u.Name, fmt.Sprintf(patch, drainedAnnotation))
}

// checkBootstrap compares the upgrade with what the volumes were made with.
func (u Upgrade) checkBootstrap(ctx context.Context, a *API) error {
	var kept struct {
		Data struct {
			Nodes    int  `json:",string"`
			Insecure bool `json:",string"`
		}
	}
	switch err := a.get(ctx, a.path("configmaps/"+u.Name+"-bootstrap"), &kept); {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	case u.Replicas < kept.Data.Nodes:
		return fmt.Errorf("replicas: this cluster was started with %d nodes and cannot have fewer", kept.Data.Nodes)
	case u.BootstrapNodes != kept.Data.Nodes:
		return fmt.Errorf("set bootstrapNodes: %d in the values: this cluster was started that way, and its volumes depend on it", kept.Data.Nodes)
	case u.Insecure != kept.Data.Insecure:
		return fmt.Errorf("insecure: this cluster was installed with %t, and a rolling update cannot change that; install a new release", kept.Data.Insecure)
	}
	return nil
}

// checkSecret refuses to replace the CA, the cluster key and the passwords.
func (u Upgrade) checkSecret() error {
	switch ca, err := os.ReadFile(u.InstalledCA); {
	case u.CAChecksum == "" || errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case fmt.Sprintf("%x", sha256.Sum256(ca)) != u.CAChecksum:
		return fmt.Errorf("the chart was rendered without access to the Secret %s-secrets, and would replace its keys and passwords; set secrets.create: hook", u.Name)
	}
	return nil
}

// checkName refuses to rename a cluster: the new StatefulSet would get new, empty volumes.
// Only the operator can tell that from adding a second cluster to the release.
func (u Upgrade) checkName(ctx context.Context, a *API, others []statefulSet) error {
	at := slices.IndexFunc(others, func(s statefulSet) bool { return s.Metadata.Annotations[replicasAnnotation] != "" })
	allowed := slices.ContainsFunc(others, func(s statefulSet) bool { return s.Metadata.Annotations[siblingAnnotation] == u.Name })
	if at < 0 || allowed {
		return nil
	}
	if err := a.get(ctx, a.path("pods/"+u.Name+"-0"), nil); !errors.Is(err, errNotFound) {
		return err // nil if only the StatefulSet was deleted, to grow its volumes
	}
	installed := others[at].Metadata
	return fmt.Errorf("this upgrade would start an empty cluster called %s; to keep the installed one, set fullnameOverride: %s and nameOverride: %s; "+
		"to add one, run kubectl annotate --overwrite statefulset %[2]s %[4]s=%[1]s", u.Name, installed.Name, installed.Labels[NameLabel], siblingAnnotation)
}

// checkOrphans refuses a scale-down while the StatefulSet is deleted to grow its volumes.
// Nothing would drain the surplus pods.
func (u Upgrade) checkOrphans(ctx context.Context, a *API) error {
	surplus := u.Name + "-" + strconv.Itoa(u.Replicas)
	switch err := a.get(ctx, a.path("pods/"+surplus), nil); {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("replicas: pod %s runs without its StatefulSet; upgrade with the former number first, then scale down", surplus)
}
