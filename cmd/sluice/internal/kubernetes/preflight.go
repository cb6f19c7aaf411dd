package kubernetes

import (
	"context"
	"errors"
	"fmt"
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
from the StatefulSet the record of an earlier drain, and the options of a RollingUpdate.`,
		Example: `  sluice kubernetes preflight sluice --release sluice --replicas 3
  sluice kubernetes preflight shop-bus --release shop --chart bus --replicas 3 --bootstrap-nodes 1`,
		Args: cobra.ExactArgs(1),
	}
	var u upgrade
	replicas, flags := withReplicas(cmd), cmd.Flags()
	flags.StringVar(&u.release, "release", "", "the Helm release's name")
	flags.StringVar(&u.chart, "chart", "sluice", "the chart's name or alias")
	flags.StringVar(&u.app, "app", "sluice", "the pods' label "+nameLabel)
	flags.IntVar(&u.bootstrapNodes, "bootstrap-nodes", 3, "how many pods started the cluster")
	flags.BoolVar(&u.insecure, "insecure", false, "the cluster has no TLS and no logins")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := inCluster()
		if err != nil {
			return err
		}
		u.name, u.replicas = args[0], int(*replicas)
		return u.preflight(cmd.Context(), a)
	}
	return cmd
}

// upgrade is what a release is about to apply. Under Argo CD it may also be the install.
type upgrade struct {
	name, release, chart, app string
	replicas, bootstrapNodes  int
	insecure                  bool
}

func (u upgrade) preflight(ctx context.Context, a *api) error {
	if err := u.checkBootstrap(ctx, a); err != nil {
		return err
	}
	sets, err := list[statefulSet](ctx, a, a.statefulSetsPath(), map[string]string{"app.kubernetes.io/instance": u.release})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(sets, func(s statefulSet) bool { return s.Metadata.Name == u.name })
	if at < 0 {
		return errors.Join(u.checkName(sets), u.checkOrphans(ctx, a))
	}
	if app := sets[at].Metadata.Labels[nameLabel]; app != u.app {
		return fmt.Errorf("after this upgrade the Services would select no pod; set fullnameOverride: %s and nameOverride: %s", u.name, app)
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

// checkName refuses to rename a cluster: the new StatefulSet would get new, empty volumes.
func (u upgrade) checkName(others []statefulSet) error {
	for _, set := range others {
		meta := set.Metadata
		chart, recorded := meta.Annotations[chartAnnotation] // earlier charts ignored their alias
		if meta.Annotations[replicasAnnotation] != "" && (chart == u.chart || !recorded) {
			return fmt.Errorf("this upgrade would replace the cluster %s with an empty one called %s; set fullnameOverride: %[1]s and nameOverride: %[3]s",
				meta.Name, u.name, meta.Labels[nameLabel])
		}
	}
	return nil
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
