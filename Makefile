# `make` alone lists what there is to make.
.DEFAULT_GOAL := help
.PHONY: help build image run test integration race lint vulnerabilities fuzz sim torture strikes disque-suite compare performance ratios more-nodes against-libraries worker-cores worker-soak outbox-speed profile pgo pictures notices release packages ci ci-all clean

FUZZSECONDS ?= 600
SIMTIME ?= 60m
# The CPU profile that guides the compiler. Tests do without it, because it makes a build much slower.
PGO ?= cmd/disqo/disqo.pgo
torture strikes: PGO = off
# Brokers have four threads in all tests.
TORTURE = GOMAXPROCS=4 bin/disqo-bench torture

help: ## list the targets
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-15s %s\n", $$1, $$2 }'

build: ## build ./bin/disqo, static and profile-guided; PGO=off builds faster
	CGO_ENABLED=0 go build -trimpath -pgo=$(PGO) -o bin/ ./cmd/...

image: build ## build the image disqo from ./bin/disqo
	docker build -t disqo -f Dockerfile.prebuilt .

run: ## run a broker on port 7711
	go run ./cmd/disqo

test: ## run the tests that need only Go (a few minutes)
	go test ./...

integration: ## run the slow tests, and those that need Docker, a browser, Redis, other languages, root or old releases
	bash .ci/integration
	go test -tags integration -timeout 80m ./client/internal/fleet

race: ## run the tests with the race detector
	go test -race ./...

lint: ## gofmt, go vet, staticcheck
	@test -z "$$(gofmt -l .)" || { gofmt -l .; exit 1; }
	go vet ./...
	go vet -tags integration,planted,invariants,torture,cpuprofile ./...
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 -tags integration,planted,invariants,torture,cpuprofile ./...

vulnerabilities: ## look for known vulnerabilities in what the programs call; needs https://vuln.go.dev
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

fuzz: ## fuzz every target for FUZZSECONDS (600)
	bash .ci/fuzz $(FUZZSECONDS)

sim: ## simulate clusters for SIMTIME (60m) on all processors
	CGO_ENABLED=0 go build -trimpath -tags invariants -o bin/ ./cmd/disqo-bench
	bin/disqo-bench sim -for $(SIMTIME)

torture: build ## the long tests: every crash state, 200 histories, 100,000 moves, 200 kills, 10 million jobs, a cluster with faults (an hour, 8 GiB, root)
	go test -tags integration ./aof -v -skip 'Long$$' -crash.full -timeout 60m
	go test -tags torture ./server/tests/torture -v -run Linearizable -linear.runs 200 -timeout 60m
	go test -tags integration ./server/node/persistence -v -run Holds -holds.jobs 10000000
	go test ./store/internal/protocol -run RandomMoves -moves.seeds 100000 -timeout 60m
	$(TORTURE) kill -server bin/disqo -cycles 200
	$(MAKE) strikes

strikes: build ## separate, kill, freeze and restart the nodes of a cluster for 15 minutes (root)
	$(TORTURE) cluster -server bin/disqo
	$(TORTURE) cluster -server bin/disqo -faults restart -directives "--cluster-protected-mode no --protected-mode no --cluster-node-timeout 2000 --appendonly yes"
	$(TORTURE) cluster -server bin/disqo -probe

disque-suite: ## run Disque's own test suite on our binary; DISQUE_SRC=path/to/disque, or it is cloned
	bash .ci/disque-suite

compare: build ## measure side by side with AGAINST=disque=path/to/disque-server,list,stream,beanstalkd
	bin/disqo-bench compare -server bin/disqo -against "$(AGAINST)" -parts throughput,memory,delivery,recovery

performance: build ## measure the rates in docs/performance.md, and write them there; AGAINST=disque=path/to/disque-server
	bash .ci/performance "$(AGAINST)"

ratios: build ## measure the ratios to Redis in docs/performance.md, and write them there; OLDER=0.7:disqo=path/to/disqo
	bash .ci/performance --ratios "$(OLDER)"

more-nodes: build ## print what 3, 5 and 9 nodes do with the same CPU for each, beside NATS JetStream (30 minutes, Linux, Docker)
	CGO_ENABLED=0 GOBIN=$(CURDIR)/bin go install github.com/nats-io/nats-server/v2@v2.15.4
	go run -C bench/nodes . $(OPTIONS)

against-libraries: build ## print how fast the packages are against asynq, Sidekiq, node-redis, Celery and Laravel on Redis, and tasks against jobs, with delays of 1 ms, 5 ms and none (25 minutes, Linux)
	go run -C bench/asynq . -jobs 0.5 $(OPTIONS)

worker-cores: build ## print the CPU-bound work of two Python processes as a multiple of that of one (2 minutes, Linux)
	python3 -B bench/unattended/run.py cores

worker-soak: build ## run Python's supervisor with tasks that hang, leak, crash and succeed (10 minutes, Linux)
	python3 -B bench/unattended/run.py soak $(OPTIONS)

outbox-speed: ## print how fast disqo-outbox drains a backlog, against 16 connections that insert rows (2 minutes)
	go test -tags integration -timeout 30m -run '^$$' -bench Drain -benchtime 1x ./cmd/disqo-outbox

profile: build ## write bench/profile.tsv: where the CPU time of a job goes (3 minutes, root, perf)
	bash .ci/profile

pgo: ## renew the CPU profile that guides the compiler (a minute, redis-cli)
	bash .ci/pgo

pictures: ## take the screenshots in docs/dashboard, of the example shop (6 minutes)
	go test -tags integration ./server/tests/browser -v -run ShopPictures -pictures $(CURDIR)/docs/dashboard -timeout 30m

notices: ## write THIRD_PARTY_NOTICES again, after a change of go.mod
	bash .ci/notices >$@.new
	mv $@.new THIRD_PARTY_NOTICES

release: ## make reproducible archives for all systems, or for TARGETS, in ./dist
	bash .ci/release dist $(TARGETS)

packages: ## build the Python, Ruby, PHP and Node.js packages in ./dist
	for language in python ruby php node; do bash .ci/build-packages dist/$$language $$language || exit; done

ci: ## the gate: the checks that each change has to pass (20 minutes)
	bash .ci/run

ci-all: ## all checks, also those with new seeds (an hour)
	bash .ci/run all

clean: ## remove what was built, and the fuzz and test caches
	rm -rf bin dist
	go clean -testcache -fuzzcache
