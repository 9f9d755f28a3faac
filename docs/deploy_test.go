package docs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/disqo/disqo/server/config"
)

// object is a part of a YAML document.
type object = map[string]any

// The StatefulSet's parts fit together, and its configuration is one.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	all := manifest(t, "kubernetes.yaml")
	set := at(t, all["StatefulSet/disqo"], "spec").(object)
	pod := at(t, set, "template", "spec").(object)
	labels := at(t, set, "template", "metadata", "labels")
	for _, selector := range []any{
		at(t, set, "selector", "matchLabels"), at(t, all["PodDisruptionBudget/disqo"], "spec", "selector", "matchLabels"),
		at(t, all["Service/disqo"], "spec", "selector"), at(t, all["Service/disqo-nodes"], "spec", "selector"),
	} {
		require.Equal(t, labels, selector)
	}
	require.Equal(t, 3, at(t, set, "replicas"))
	require.Equal(t, "disqo-nodes", at(t, set, "serviceName"))
	require.Equal(t, "None", at(t, all["Service/disqo-nodes"], "spec", "clusterIP"))
	require.Equal(t, true, at(t, all["Service/disqo-nodes"], "spec", "publishNotReadyAddresses"))

	c := at(t, pod, "containers", 0).(object)
	const zoneLabel = "topology.kubernetes.io/zone"
	spread := at(t, pod, "topologySpreadConstraints", 0)
	require.Equal(t, zoneLabel, at(t, spread, "topologyKey"))
	require.Equal(t, labels, at(t, spread, "labelSelector", "matchLabels"))
	require.Equal(t, "metadata.labels['"+zoneLabel+"']", at(t, named(t, c, "env", "valueFrom"), "ZONE", "fieldRef", "fieldPath"))
	var cfg *config.Config
	for _, zone := range []string{"", "eu-west-1a"} { // the variable is empty if the pod has no such label
		command := slices.Clone(at(t, c, "command").([]any))
		command[slices.Index(command, "$(ZONE)")] = zone
		cfg = load(t, command, map[string]string{
			"/etc/disqo/disqo.conf":  at(t, all["ConfigMap/disqo"], "data", "disqo.conf").(string),
			"/etc/disqo/secret.conf": at(t, all["Secret/disqo"], "stringData", "secret.conf").(string),
		}, "/data")
		require.Equal(t, zone, cfg.Zone)
	}
	require.Equal(t, []string{"disqo-nodes"}, cfg.Join)
	require.NotEmpty(t, cfg.RequirePass)
	require.NotEmpty(t, cfg.ClusterSecret)
	require.True(t, cfg.AppendOnly)
	require.Equal(t, []any{"/disqo", "--prestop", "/etc/disqo/disqo.conf"}, at(t, c, "lifecycle", "preStop", "exec", "command"))
	const longestHook = 300 + 15
	require.Greater(t, at(t, pod, "terminationGracePeriodSeconds"), longestHook+longestStop(cfg))
	require.Zero(t, cfg.ShutdownDelay, "a hook that uses up the grace period leaves only two seconds")

	ports := named(t, c, "ports", "containerPort")
	require.Equal(t, object{"clients": cfg.Port, "http": cfg.HTTPPort, "sentinel": cfg.SentinelPort, "bus": cfg.Port + 10000, "gossip": cfg.Port + 10000}, ports)
	for _, service := range []string{"disqo", "disqo-nodes"} {
		for name, port := range named(t, at(t, all["Service/"+service], "spec").(object), "ports", "port") {
			require.Equal(t, ports[name], port, name)
		}
	}
	require.Equal(t, "/healthz", at(t, c, "livenessProbe", "httpGet", "path"))
	require.Equal(t, "/readyz", at(t, c, "readinessProbe", "httpGet", "path"))
	require.Contains(t, ports, at(t, c, "livenessProbe", "httpGet", "port"))
	require.Contains(t, ports, at(t, c, "readinessProbe", "httpGet", "port"))

	require.Equal(t, object{"data": "/data", "config": "/etc/disqo"}, named(t, c, "volumeMounts", "mountPath"))
	require.Equal(t, "data", at(t, set, "volumeClaimTemplates", 0, "metadata", "name"))
	require.Equal(t, "config", at(t, pod, "volumes", 0, "name"))
	for i, kind := range []string{"configMap", "secret"} {
		require.Equal(t, "disqo", at(t, pod, "volumes", 0, "projected", "sources", i, kind, "name"))
	}
}

// longestStop returns how many seconds a clean stop can take.
func longestStop(cfg *config.Config) int {
	const longWork = 600
	return cfg.ShutdownDelay + longWork + 2*cfg.ShutdownTimeout
}

func TestComposeAllowsTheLongestStop(t *testing.T) {
	t.Parallel()
	defaults, err := config.Load(nil)
	require.NoError(t, err)
	for _, path := range []string{"../docker-compose.yml", "../docker/docker-compose.yml"} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		var file object
		require.NoError(t, yaml.Unmarshal(text, &file))
		for name, service := range at(t, file, "services").(object) {
			allowed, err := time.ParseDuration(at(t, service, "stop_grace_period").(string))
			require.NoError(t, err)
			require.Greater(t, int(allowed.Seconds()), longestStop(defaults.Get()), "%s in %s", name, path)
		}
	}
}

// manifest returns the documents of a file in deploy by kind and name.
func manifest(t *testing.T, file string) map[string]object {
	t.Helper()
	text, err := os.ReadFile("deploy/" + file)
	require.NoError(t, err)
	all := make(map[string]object)
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o object
		err := d.Decode(&o)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		name := at(t, o, "kind").(string) + "/" + at(t, o, "metadata", "name").(string)
		require.NotContains(t, all, name)
		require.NotEmpty(t, at(t, o, "apiVersion"))
		all[name] = o
	}
}

// at returns what is in a document under names and places.
func at(t *testing.T, o any, path ...any) any {
	t.Helper()
	for _, step := range path {
		switch step := step.(type) {
		case string:
			require.Contains(t, o, step, "%v", path)
			o = o.(object)[step]
		case int:
			require.Greater(t, len(o.([]any)), step, "%v", path)
			o = o.([]any)[step]
		}
	}
	return o
}

// named returns one field of each element of a list by the elements' names.
func named(t *testing.T, o object, list, field string) object {
	t.Helper()
	fields := make(object)
	for _, element := range at(t, o, list).([]any) {
		fields[at(t, element, "name").(string)] = at(t, element, field)
	}
	return fields
}

// load reads the configuration of a command line as the broker would, with files
// instead of those of the machine, and a directory for dir, which must be the one it says.
func load(t *testing.T, command []any, files map[string]string, dir string) *config.Config {
	t.Helper()
	conf := t.TempDir()
	here := t.TempDir()
	for name, text := range files {
		// CONFIG GET shows a directory that exists: the one of the test.
		text = regexp.MustCompile(`(?m)^dir `+dir+`$`).ReplaceAllString(text, "dir "+here)
		require.NoError(t, os.WriteFile(filepath.Join(conf, filepath.Base(name)), []byte(text), 0o600))
	}
	var args []string
	for _, arg := range command[1:] {
		switch text := arg.(string); {
		case files[text] != "":
			args = append(args, filepath.Join(conf, filepath.Base(text)))
		case text == dir:
			args = append(args, here)
		default:
			args = append(args, text)
		}
	}
	set, err := config.Load(args)
	require.NoError(t, err)
	require.Equal(t, here, set.Get().Dir, "dir")
	return set.Get()
}

// readUnit returns the settings of a systemd unit in deploy. It joins the values of a repeated key.
func readUnit(t *testing.T, file string) map[string]string {
	t.Helper()
	text, err := os.ReadFile("deploy/" + file)
	require.NoError(t, err)
	lines := strings.ReplaceAll(string(text), "\\\n", " ")
	unit := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^([A-Za-z]+)=(.*)$`).FindAllStringSubmatch(lines, -1) {
		unit[m[1]] += m[2]
	}
	return unit
}

// The unit's configuration is one, also with all that is commented out.
func TestSystemd(t *testing.T) {
	t.Parallel()
	unit := readUnit(t, "disqo.service")
	check := strings.Replace(unit["ExecStart"], "disqo ", "disqo --configcheck ", 1)
	require.Equal(t, check+"/bin/kill -HUP $MAINPID", unit["ExecReload"], "a reload checks first what a start would read")
	var command []any
	for word := range strings.FieldsSeq(unit["ExecStart"]) {
		command = append(command, word)
	}
	conf, err := os.ReadFile("deploy/disqo.conf")
	require.NoError(t, err)
	const file, dir = "/etc/disqo/disqo.conf", "/var/lib/disqo"
	require.Equal(t, dir, "/var/lib/"+unit["StateDirectory"])
	cfg := load(t, command, map[string]string{file: string(conf)}, dir)
	require.Equal(t, []string{"127.0.0.1"}, cfg.Bind)
	require.True(t, cfg.AppendOnly)
	allowed, err := strconv.Atoi(unit["TimeoutStopSec"])
	require.NoError(t, err)
	require.Greater(t, allowed, longestStop(cfg))
	whole := regexp.MustCompile(`(?m)^#(\w\S* \S.*)$`).ReplaceAllString(string(conf), "$1")
	cfg = load(t, command, map[string]string{file: whole}, dir)
	require.NotEmpty(t, cfg.RequirePass)
	require.Len(t, cfg.Join, 2)
}
