//go:build integration

package compose_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/threads"
)

const (
	toolTimeout = 90 * time.Second // for one call of docker or Compose
	service     = "disqo"
	portRange   = "21711-21760"       // wider than needed, because Docker uses the next port at each start
	httpRange   = "22711-22760"       // for HTTP
	oldBuilder  = "DOCKER_BUILDKIT=0" // the old builder needs no plugin
)

// project is the cluster of docker-compose.yml with its own project name.
type project struct {
	t       *testing.T
	name    string
	root    string   // of the repository
	compose []string // the command
	env     string   // the file with the environment variables
	volumes map[string]bool
}

// container is a node as Docker shows it.
type container struct {
	id, name string
	number   int
	running  bool
	health   string
	addr     string // for clients, or "" if no port is published
	http     string // for HTTP, or ""
	ip       string // in the network of the project, or "" if it is disconnected
}

// needDocker returns the command of Compose. Without Docker or Compose the test fails.
func needDocker(t *testing.T) []string {
	t.Helper()
	works := func(name string, args ...string) bool {
		ctx, cancel := context.WithTimeout(t.Context(), toolTimeout)
		defer cancel()
		return exec.CommandContext(ctx, name, args...).Run() == nil
	}
	if !works("docker", "version") {
		t.Fatal("docker is not installed, or its engine does not run")
	}
	for _, compose := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		if works(compose[0], append(compose[1:], "version")...) {
			return compose
		}
	}
	t.Fatal("neither docker compose nor docker-compose is installed")
	return nil
}

// newProject builds the program and the image. All that belongs to the project is removed at the end of the test.
func newProject(t *testing.T) *project {
	compose := needDocker(t)
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	p := &project{t: t, name: fmt.Sprintf("disqotest%d", os.Getpid()), root: root, compose: compose, volumes: map[string]bool{}}
	dir := t.TempDir()
	p.env = filepath.Join(dir, "env")
	require.NoError(t, os.WriteFile(p.env, []byte("DISQO_CLUSTER_SECRET=of a test\nDISQO_PORTS="+portRange+"\nDISQO_HTTP_PORTS="+httpRange+"\nDISQO_IMAGE="+p.name+"\n"), 0o600))
	t.Cleanup(p.remove)

	// These files are what "make build" leaves in the repository for the image.
	for _, name := range []string{"Dockerfile.prebuilt", ".dockerignore", "docker/disqo.conf", "docker/data/.keep", "LICENSE", "THIRD_PARTY_NOTICES"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		if name == "docker/disqo.conf" {
			text = fmt.Appendf(text, "procs %d\n", threads.Count)
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, "src", name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "src", name), text, 0o644))
	}
	p.run([]string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-ldflags=-w", "-o", filepath.Join(dir, "src", "bin", "disqo"), "./cmd/disqo")
	p.run([]string{oldBuilder}, "docker", "build", "-t", p.name, "-f", filepath.Join(dir, "src", "Dockerfile.prebuilt"), filepath.Join(dir, "src"))
	return p
}

// run runs a program in the repository, and returns what it prints.
func (p *project) run(env []string, name string, args ...string) string {
	p.t.Helper()
	out, complaint, err := p.try(env, name, args...)
	require.NoError(p.t, err, "%s %q: %s%s", name, args, out, complaint)
	return out
}

func (p *project) try(env []string, name string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.t.Context()), toolTimeout)
	defer cancel()
	var out, complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.root, &out, &complaint
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "DISQO_") }), env...)
	err = cmd.Run()
	return out.String(), complaint.String(), err
}

func (p *project) docker(args ...string) string {
	p.t.Helper()
	return strings.TrimSpace(p.run(nil, "docker", args...))
}

// start starts a stopped container. Docker can fail while it still removes the old process, so start tries again.
func (p *project) start(id string) {
	p.t.Helper()
	eventually(p.t, startTimeout, "docker start", func() string {
		if out, complaint, err := p.try(nil, "docker", "start", id); err != nil {
			p.t.Logf("Docker does not start a container yet: %v: %s%s", err, out, complaint)
			return err.Error()
		}
		return ""
	})
}

// composeArgs returns the arguments of Compose for this project.
func (p *project) composeArgs(env string, args ...string) []string {
	return slices.Concat(p.compose[1:], []string{"-p", p.name, "-f", "docker-compose.yml", "--env-file", env}, args)
}

// up starts the cluster.
func (p *project) up(flags ...string) {
	p.t.Helper()
	p.run(nil, p.compose[0], p.composeArgs(p.env, append([]string{"up", "-d", "--no-build"}, flags...)...)...)
}

// scale adds or removes nodes until there are n.
func (p *project) scale(n int) {
	p.t.Helper()
	p.up("--no-recreate", "--scale", service+"="+strconv.Itoa(n))
}

// network returns the name of the network that Compose created.
func (p *project) network() string { return p.name + "_default" }

// containers returns all nodes, ordered by number. It also remembers their volumes.
func (p *project) containers() []container {
	p.t.Helper()
	ids := strings.Fields(p.docker("ps", "-aq", "--filter", "label=com.docker.compose.project="+p.name,
		"--filter", "label=com.docker.compose.service="+service))
	if len(ids) == 0 {
		return nil
	}
	var found []struct {
		ID, Name string
		State    struct {
			Running bool
			Health  struct{ Status string }
		}
		Config          struct{ Labels map[string]string }
		Mounts          []struct{ Type, Name string }
		NetworkSettings struct {
			Ports    map[string][]struct{ HostIP, HostPort string }
			Networks map[string]struct{ IPAddress string }
		}
	}
	require.NoError(p.t, json.Unmarshal([]byte(p.docker(append([]string{"inspect"}, ids...)...)), &found))
	var list []container
	for _, f := range found {
		number, err := strconv.Atoi(f.Config.Labels["com.docker.compose.container-number"])
		require.NoError(p.t, err)
		c := container{id: f.ID, name: strings.TrimPrefix(f.Name, "/"), number: number, running: f.State.Running,
			health: f.State.Health.Status, ip: f.NetworkSettings.Networks[p.network()].IPAddress}
		for port, addr := range map[string]*string{"7711/tcp": &c.addr, "8711/tcp": &c.http} {
			if ports := f.NetworkSettings.Ports[port]; len(ports) > 0 {
				require.Equal(p.t, "127.0.0.1", ports[0].HostIP)
				*addr = ports[0].HostIP + ":" + ports[0].HostPort
			}
		}
		for _, m := range f.Mounts {
			if m.Type == "volume" {
				p.volumes[m.Name] = true
			}
		}
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b container) int { return a.number - b.number })
	return list
}

// remove removes everything that belongs to the project. If the test has failed, it first logs the output of the nodes.
func (p *project) remove() {
	if p.t.Failed() {
		out, complaint, _ := p.try(nil, p.compose[0], p.composeArgs(p.env, "logs", "--no-color", "--tail", "20")...)
		p.t.Logf("the last lines of the nodes:\n%s%s", out, complaint)
	}
	_, _, _ = p.try(nil, "docker", "rm", "-f", "-v", p.addressHolder())
	if out, complaint, err := p.try(nil, p.compose[0], p.composeArgs(p.env, "down", "-v", "-t", "1")...); err != nil {
		p.t.Errorf("removing the cluster: %v: %s%s", err, out, complaint)
	}
	for v := range p.volumes { // Compose does not remove the volumes of nodes that were removed earlier
		_, _, _ = p.try(nil, "docker", "volume", "rm", "-f", v)
	}
	_, _, _ = p.try(nil, "docker", "rmi", p.name)
	for what, args := range map[string][]string{
		"containers": {"ps", "-aq", "--filter", "name=" + p.name},
		"networks":   {"network", "ls", "-q", "--filter", "name=" + p.name},
		"images":     {"images", "-q", p.name},
	} {
		if left, _, err := p.try(nil, "docker", args...); err != nil || left != "" {
			p.t.Errorf("%s remain: %v %s", what, err, left)
		}
	}
}

// addressHolder returns the name of a container that takes the IP address of a disconnected node.
func (p *project) addressHolder() string { return p.name + "-address-holder" }
