//go:build integration

package compose_test

import (
	"bytes"
	"cmp"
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

	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/server/tests/threads"
)

const (
	toolTimeout  = 90 * time.Second // for one call of docker or Compose
	root         = "../../.."       // of the repository
	scalableFile = "docker/docker-compose.yml"
	service      = "disqo"             // of scalableFile, and the host name of all nodes
	oldBuilder   = "DOCKER_BUILDKIT=0" // the old builder needs no plugin

	// settings is a .env. Its ranges are wider than needed, because Docker uses the next port at each start.
	// The tests of the client packages run at the same time, and use other ports.
	settings = "DISQO_CLUSTER_SECRET=of a test\nDISQO_PORTS=27111-27160\nDISQO_HTTP_PORTS=27211-27260\nDISQO_SENTINEL_PORTS=27311-27360\n" +
		"DISQO_BEANSTALK_PORTS=27411-27460\n"
)

// project is a user's copy of the repository, with the containers that Compose creates there. Compose runs without
// options, so it finds its file, .env and the name of the project as it does for a user.
type project struct {
	t       *testing.T
	name    string // of the project, its directory and its image
	dir     string
	compose []string // the command
	images  []string // IDs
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
	tubes    string // for clients of beanstalkd, or ""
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

// newProject returns a project with an empty directory. All that belongs to it is removed at the end of the test.
func newProject(t *testing.T) *project {
	p := &project{t: t, name: fmt.Sprintf("disqo%s%d", strings.ToLower(t.Name()), os.Getpid()), compose: needDocker(t), volumes: map[string]bool{}}
	p.dir = filepath.Join(t.TempDir(), p.name)
	require.NoError(t, os.Mkdir(p.dir, 0o755))
	t.Cleanup(p.remove)
	return p
}

// checkOut copies the files that Docker reads from the repository, as git clone or git pull would.
func (p *project) checkOut() {
	for _, name := range []string{"docker-compose.yml", scalableFile, ".env.example", "Dockerfile.prebuilt", ".dockerignore",
		"docker/disqo.conf", "docker/data/.keep", "LICENSE", "THIRD_PARTY_NOTICES"} {
		p.write(name, read(p.t, root, name))
	}
}

// build makes the image as "make image" does, with the program from the sources in dir.
func (p *project) build(dir string) {
	p.write("docker/disqo.conf", read(p.t, p.dir, "docker/disqo.conf")+fmt.Sprintf("procs %d\n", threads.Count))
	p.t.Setenv("CGO_ENABLED", "0")
	servertest.Build(p.t, dir, filepath.Join(p.dir, "bin", "disqo"), "-trimpath", "./cmd/disqo")
	p.run([]string{oldBuilder}, "docker", "build", "-t", p.name, "-f", "Dockerfile.prebuilt", ".")
	p.images = append(p.images, p.docker("images", "-q", p.name))
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(text)
}

func (p *project) write(name, text string) {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	require.NoError(p.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(p.t, os.WriteFile(path, []byte(text), 0o644))
}

// run runs a program in the project's directory, and returns what it prints.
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
	cmd.Dir = p.dir
	cmd.Stdout = &out
	cmd.Stderr = &complaint
	isSetting := func(v string) bool { return strings.HasPrefix(v, "DISQO_") || strings.HasPrefix(v, "COMPOSE_") }
	cmd.Env = slices.Concat(slices.DeleteFunc(cmd.Environ(), isSetting), []string{"DISQO_IMAGE=" + p.name}, env)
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

// tryCompose runs Compose, and returns all that it prints.
func (p *project) tryCompose(args ...string) (string, error) {
	out, complaint, err := p.try(nil, p.compose[0], slices.Concat(p.compose[1:], args)...)
	return out + complaint, err
}

// mustCompose is tryCompose for a command that must succeed.
func (p *project) mustCompose(args ...string) {
	p.t.Helper()
	out, err := p.tryCompose(args...)
	require.NoError(p.t, err, "%q: %s", args, out)
}

// up starts the cluster.
func (p *project) up(flags ...string) {
	p.t.Helper()
	p.mustCompose(append([]string{"up", "-d"}, flags...)...)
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
	ids := strings.Fields(p.docker("ps", "-aq", "--filter", p.label()))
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
		// The number is in the name of the service, as in disqo2. If it is not, it is that of the scaled container.
		inName := strings.TrimPrefix(f.Config.Labels["com.docker.compose.service"], service)
		number, err := strconv.Atoi(cmp.Or(inName, f.Config.Labels["com.docker.compose.container-number"]))
		require.NoError(p.t, err)
		c := container{id: f.ID, name: strings.TrimPrefix(f.Name, "/"), number: number, running: f.State.Running,
			health: f.State.Health.Status, ip: f.NetworkSettings.Networks[p.network()].IPAddress}
		for port, addr := range map[string]*string{"7711/tcp": &c.addr, "8711/tcp": &c.http, "11300/tcp": &c.tubes} {
			if ports := f.NetworkSettings.Ports[port]; len(ports) > 0 {
				require.Equal(p.t, "127.0.0.1", ports[0].HostIP)
				*addr = ports[0].HostIP + ":" + ports[0].HostPort
			}
		}
		for port, published := range f.NetworkSettings.Ports {
			require.False(p.t, strings.HasPrefix(port, "17711/") && len(published) > 0, "the cluster bus must not be published")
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
	_, _, _ = p.try(nil, "docker", "rm", "-f", "-v", p.addressHolder())
	for _, c := range p.containers() {
		if p.t.Failed() {
			_, log, _ := p.try(nil, "docker", "logs", "--tail", "20", c.id)
			p.t.Logf("the last lines of %s:\n%s", c.name, log)
		}
		p.docker("rm", "-f", c.id)
	}
	for id := range strings.FieldsSeq(p.docker("network", "ls", "-q", "--filter", p.label())) {
		p.docker("network", "rm", id)
	}
	for v := range strings.FieldsSeq(p.docker("volume", "ls", "-q", "--filter", p.label())) {
		p.volumes[v] = true
	}
	for v := range p.volumes {
		p.docker("volume", "rm", "-f", v)
	}
	for _, id := range p.images {
		p.docker("rmi", id)
	}
}

// label returns the filter for what Compose created for this project.
func (p *project) label() string { return "label=com.docker.compose.project=" + p.name }

// addressHolder returns the name of a container that takes the IP address of a disconnected node.
func (p *project) addressHolder() string { return p.name + "-address-holder" }
