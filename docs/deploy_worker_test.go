package docs

import (
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// deployment is what worker.yaml or disqo-worker.service says about a worker.
type deployment struct {
	command      []string
	env          map[string]string
	probes       []string // the paths that are requested
	graceSeconds int
	memoryMiB    int
}

func workerPod(t *testing.T) object {
	t.Helper()
	return at(t, manifest(t, "worker.yaml")["Deployment/disqo-worker"], "spec", "template").(object)
}

func kubernetesWorker(t *testing.T) deployment {
	t.Helper()
	pod := at(t, workerPod(t), "spec")
	c := at(t, pod, "containers", 0)
	d := deployment{
		env:          map[string]string{},
		graceSeconds: at(t, pod, "terminationGracePeriodSeconds").(int),
		memoryMiB:    1024 * count(t, at(t, c, "resources", "limits", "memory").(string), "Gi"),
	}
	for _, word := range slices.Concat(at(t, c, "command").([]any), at(t, c, "args").([]any)) {
		d.command = append(d.command, word.(string))
	}
	for _, variable := range at(t, c, "env").([]any) {
		value, plain := variable.(object)["value"]
		if !plain {
			ref := at(t, variable, "valueFrom", "secretKeyRef")
			secret := manifest(t, "worker.yaml")["Secret/"+at(t, ref, "name").(string)]
			value = at(t, secret, "stringData", at(t, ref, "key"))
		}
		d.env[at(t, variable, "name").(string)] = value.(string)
	}
	for _, probe := range []string{"startupProbe", "livenessProbe"} {
		d.probes = append(d.probes, at(t, c, probe, "httpGet", "path").(string))
	}
	return d
}

func systemdWorker(t *testing.T) deployment {
	t.Helper()
	unit := readUnit(t, "disqo-worker.service")
	d := deployment{
		command:      strings.Fields(unit["ExecStart"]),
		env:          map[string]string{},
		probes:       []string{"/healthz"},
		graceSeconds: count(t, unit["TimeoutStopSec"], ""),
		memoryMiB:    1024 * count(t, unit["MemoryMax"], "G"),
	}
	for variable := range strings.FieldsSeq(unit["Environment"]) {
		name, value, _ := strings.Cut(variable, "=")
		d.env[name] = value
	}
	return d
}

// flag returns the value of a flag of the command.
func (d deployment) flag(t *testing.T, name string) string {
	t.Helper()
	for _, word := range d.command {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return value
		}
	}
	require.FailNow(t, "the command lacks "+name)
	return ""
}

// url returns the broker's URL.
func (d deployment) url(t *testing.T) *url.URL {
	t.Helper()
	u, err := url.Parse(d.env["DISQO_URL"])
	require.NoError(t, err)
	return u
}

func (d deployment) password(t *testing.T) string {
	t.Helper()
	password, _ := d.url(t).User.Password()
	return password
}

// count returns the number before a unit.
func count(t *testing.T, text, unit string) int {
	t.Helper()
	digits, ok := strings.CutSuffix(text, unit)
	require.True(t, ok, "%s is not in %s", text, unit)
	n, err := strconv.Atoi(digits)
	require.NoError(t, err)
	return n
}

// documented returns the part of deploy/README.md that the group of a pattern matches.
func documented(t *testing.T, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("deploy/README.md")
	require.NoError(t, err)
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	require.Len(t, found, 1, pattern)
	return found[0][1]
}

func autoscalingQuery(t *testing.T) string {
	t.Helper()
	return documented(t, "(?s)## Autoscaling\n.*?```text\n(.*?)```")
}

// A worker is not killed while it stops, nor while it replaces its processes.
func TestWorkersHaveTimeAndMemory(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]deployment{"Kubernetes": kubernetesWorker(t), "systemd": systemdWorker(t)} {
		require.GreaterOrEqual(t, d.graceSeconds, count(t, d.flag(t, "--stop-time"), "")+20, name)
		processes := count(t, d.flag(t, "--processes"), "")
		require.GreaterOrEqual(t, d.memoryMiB, 2*processes*count(t, d.flag(t, "--max-memory"), "mb")+256, name)
		require.Positive(t, count(t, d.flag(t, "--time-limit"), ""), name)
	}
}

// The Deployment's parts fit together, and fit the brokers of kubernetes.yaml.
func TestKubernetesWorker(t *testing.T) {
	t.Parallel()
	d := kubernetesWorker(t)
	pod := workerPod(t)
	spec := at(t, manifest(t, "worker.yaml")["Deployment/disqo-worker"], "spec")
	labels := at(t, pod, "metadata", "labels")
	require.Equal(t, labels, at(t, spec, "selector", "matchLabels"))
	require.NotContains(t, spec, "replicas")

	c := at(t, pod, "spec", "containers", 0).(object)
	ports := named(t, c, "ports", "containerPort")
	for _, probe := range []string{"startupProbe", "livenessProbe"} {
		port := at(t, ports, at(t, c, probe, "httpGet", "port"))
		require.Equal(t, fmt.Sprint(":", port), d.flag(t, "--http"), "the kubelet connects to the pod's address")
	}
	annotations := at(t, pod, "metadata", "annotations")
	require.Equal(t, d.flag(t, "--http"), fmt.Sprint(":", at(t, annotations, "prometheus.io/port")))
	require.Equal(t, "/metrics", at(t, annotations, "prometheus.io/path"))
	require.Equal(t, at(t, pod, "spec", "volumes", 0, "name"), at(t, c, "volumeMounts", 0, "name"))

	brokers := manifest(t, "kubernetes.yaml")
	service := at(t, brokers["Service/disqo"], "spec").(object)
	require.NotEqual(t, at(t, service, "selector", "app"), at(t, labels, "app"), "clients would be sent to the workers")
	require.Equal(t, fmt.Sprint("disqo:", named(t, service, "ports", "port")["clients"]), d.url(t).Host)
	require.Contains(t, at(t, brokers["Secret/disqo"], "stringData", "secret.conf"), "requirepass "+d.password(t)+"\n")
}

// KEDA uses the documented query, and gives each job a handler.
func TestScaledObject(t *testing.T) {
	t.Parallel()
	spec := at(t, manifest(t, "worker-autoscaling.yaml")["ScaledObject/disqo-worker"], "spec")
	require.Contains(t, manifest(t, "worker.yaml"), "Deployment/"+at(t, spec, "scaleTargetRef", "name").(string))
	trigger := at(t, spec, "triggers", 0, "metadata")
	require.Equal(t, autoscalingQuery(t), at(t, trigger, "query"))
	d := kubernetesWorker(t)
	handlers := count(t, d.flag(t, "--processes"), "") * count(t, d.flag(t, "--handlers"), "")
	require.Equal(t, strconv.Itoa(handlers), at(t, trigger, "threshold"))
	require.Equal(t, "false", at(t, trigger, "ignoreNullValues"), "workers would stop whenever the brokers cannot be scraped")
	require.Positive(t, at(t, spec, "fallback", "replicas"))
}

// systemd leaves the worker's processes to its supervisor.
func TestSystemdWorker(t *testing.T) {
	t.Parallel()
	unit := readUnit(t, "disqo-worker.service")
	require.Equal(t, "mixed", unit["KillMode"])
	require.Equal(t, "continue", unit["OOMPolicy"])
	require.Equal(t, "always", unit["Restart"])
	require.Contains(t, strings.Fields(unit["After"]), "disqo.service")
}
