// Package kubernetes is the controller behind the Helm chart: it checks an upgrade, replaces a
// StatefulSet's pods, scales the cluster with it, and keeps the chart's Secrets. It also writes
// what a pod starts with: settings, certificates and initial users.
package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	accountDir       = "/var/run/secrets/kubernetes.io/serviceaccount/"
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 8 << 20
	// A new role binding takes a moment to apply, and an API server may be restarting.
	maxAttempts = 30
	retryDelay  = time.Second
)

var (
	errNotFound = errors.New("not found")
	errConflict = errors.New("the object was created or changed in the meantime")
)

// API reads and changes objects on the API server as the pod's service account.
type API struct {
	url, namespace string
	token          func() ([]byte, error) // the kubelet rotates it
	client         *http.Client
}

// InCluster returns the API of the cluster in which this pod runs.
func InCluster() (*API, error) {
	ca, caErr := os.ReadFile(accountDir + "ca.crt")
	namespace, err := os.ReadFile(accountDir + "namespace")
	if err := errors.Join(caErr, err); err != nil {
		return nil, fmt.Errorf("this command runs in a pod with a service account: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &API{
		url:       "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		namespace: string(namespace),
		token:     func() ([]byte, error) { return os.ReadFile(accountDir + "token") },
		client:    &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}, nil
}

// path is where a resource of the core group is in the pod's namespace, such as "pods/sluice-0".
func (a *API) path(resource string) string {
	return "/api/v1/namespaces/" + a.namespace + "/" + resource
}

func (a *API) statefulSetsPath() string {
	return "/apis/apps/v1/namespaces/" + a.namespace + "/statefulsets"
}

func (a *API) statefulSet(ctx context.Context, name string) (set statefulSet, err error) {
	err = a.get(ctx, a.statefulSetsPath()+"/"+name, &set)
	return set, err
}

func (a *API) patchStatefulSet(ctx context.Context, name, patch string) error {
	return a.do(ctx, http.MethodPatch, a.statefulSetsPath()+"/"+name, []byte(patch), nil)
}

// NodeLabel returns the value of a Kubernetes node's label, or "" if the node has none.
func (a *API) NodeLabel(ctx context.Context, node, label string) (string, error) {
	var machine struct{ Metadata metadata }
	err := a.get(ctx, "/api/v1/nodes/"+node, &machine)
	return machine.Metadata.Labels[label], err
}

func (a *API) get(ctx context.Context, path string, into any) error {
	return a.do(ctx, http.MethodGet, path, nil, into)
}

// list reads the objects at path that have all of the labels.
func list[T any](ctx context.Context, a *API, path string, labels map[string]string) ([]T, error) {
	var terms []string
	for name, value := range labels {
		terms = append(terms, name+"="+value)
	}
	slices.Sort(terms)
	var found struct{ Items []T }
	err := a.get(ctx, path+"?labelSelector="+url.QueryEscape(strings.Join(terms, ",")), &found)
	return found.Items, err
}

// do is doOnce with retries.
func (a *API) do(ctx context.Context, method, path string, body []byte, into any) error {
	transient := func(err error) bool { return !errors.Is(err, errNotFound) && !errors.Is(err, errConflict) }
	rule := backoff.Every(retryDelay).Times(maxAttempts - 1).If(transient)
	if err := backoff.Retry(ctx, rule, func() error { return a.doOnce(ctx, method, path, body, into) }); err != nil {
		return fmt.Errorf("%s %s in Kubernetes: %w", strings.ToLower(method), path, err)
	}
	return nil
}

// doOnce sends a request, and decodes the response unless into is nil.
func (a *API) doOnce(ctx context.Context, method, path string, body []byte, into any) error {
	token, err := a.token()
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	decoder := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes))
	switch response.StatusCode {
	case http.StatusOK, http.StatusCreated, http.StatusAccepted:
		if into == nil {
			return nil
		}
		return decoder.Decode(into)
	case http.StatusNotFound:
		return errNotFound
	case http.StatusConflict:
		return errConflict
	}
	var refusal struct{ Message string }
	_ = decoder.Decode(&refusal) // the status says enough without it
	return fmt.Errorf("%s: %s", response.Status, refusal.Message)
}

// The annotations of the chart's StatefulSet.
const (
	replicasAnnotation = "sluice/replicas"
	siblingAnnotation  = "sluice/sibling"    // set by the operator: a cluster that the release may add
	drainedAnnotation  = "sluice/drained-to" // REPLICAS@GENERATION
)

// The types of this file have those fields of Kubernetes' objects that the commands read.

type metadata struct {
	Name, UID, ResourceVersion string
	Labels, Annotations        map[string]string
	Generation                 int64
	CreationTimestamp          time.Time
	DeletionTimestamp          *time.Time
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas, MinReadySeconds int32
		Selector                  struct{ MatchLabels map[string]string }
		UpdateStrategy            struct{ Type string }
	}
	Status struct {
		ObservedGeneration             int64
		UpdatedReplicas, ReadyReplicas int32
		UpdateRevision                 string
	}
}

// size is how many nodes a StatefulSet's cluster has. The chart's annotation still counts
// those that kubectl scale has stopped.
func (s statefulSet) size() int32 {
	released, _ := strconv.ParseInt(s.Metadata.Annotations[replicasAnnotation], 10, 32)
	return max(s.Spec.Replicas, int32(released))
}

// observed reports whether the status is that of the current spec.
func (s statefulSet) observed() bool { return s.Status.ObservedGeneration >= s.Metadata.Generation }

type podObject struct {
	Metadata metadata
	Status   struct {
		PodIP      string
		Conditions []struct {
			Type, Status       string
			LastTransitionTime time.Time
		}
		ContainerStatuses []struct {
			Name  string
			State struct{ Running *struct{} }
		}
	}
}

// readiness reports whether the pod is ready, and since when that is so.
func (p podObject) readiness() (ready bool, since time.Time) {
	for _, condition := range p.Status.Conditions {
		if condition.Type == "Ready" {
			return condition.Status == "True", condition.LastTransitionTime
		}
	}
	return false, p.Metadata.CreationTimestamp
}

// running reports whether the node's container runs. Injected sidecars do not count.
func (p podObject) running() bool {
	for _, container := range p.Status.ContainerStatuses {
		if container.Name == "sluice" {
			return container.State.Running != nil
		}
	}
	return false
}

// KeepToken keeps a valid join token for hosts of this role in the Secret name.
func KeepToken(ctx context.Context, a *API, c *admin.Client, name, role string) error {
	path := a.path("secrets/" + name)
	var secret struct{ Data map[string][]byte }
	if err := a.get(ctx, path, &secret); err != nil {
		return err
	}
	tokens, err := c.JoinTokens(ctx)
	if err != nil {
		return err
	}
	wanted := admin.JoinTokenRequest{TTL: "0", Ephemeral: true, Labels: map[string]string{"role": role}, Principal: "User:" + role}
	for _, t := range tokens {
		switch {
		case t.State != "valid" || !reflect.DeepEqual(t.JoinTokenRequest, wanted):
		case bytes.Contains(secret.Data["token"], []byte(t.ID)):
			return nil
		default:
			if err := c.ExpireJoinToken(ctx, t.ID); err != nil {
				return err
			}
		}
	}
	token, err := c.CreateJoinToken(ctx, wanted)
	if err == nil {
		err = a.do(ctx, http.MethodPatch, path, fmt.Appendf(nil, `{"stringData": {"token": %q}}`, token.Token), nil)
	}
	return err
}
