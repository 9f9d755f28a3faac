package httpapi

import (
	"net/http"
	"strconv"
	"strings"
)

func (g gateway) nodes(w http.ResponseWriter, r *http.Request) {
	if err := g.broker.MaySeeStats(loginOf(r), false); err != nil {
		writeError(w, err)
		return
	}
	f := g.broker.Stats()
	writeJSON(w, http.StatusOK, map[string]any{
		"self": map[string]any{
			"id": f.ID, "address": f.Address, "zone": f.Zone, "version": f.Version, "uptimeSeconds": int64(f.Uptime.Seconds()), "memoryUsedBytes": f.MemoryUsed, "memoryMaxBytes": f.MemoryMax,
			"leaving": f.Leaving, "loading": f.Loading, "jobsWithTooFewCopies": f.LostCopies.TooFew, "jobsCopiedAgain": f.LostCopies.Repaired,
			"admission": newAdmissionFrame(f.Admission),
		},
		"peers": newPeerFrames(f.Peers), "leader": f.Leader, "unjoined": f.Unjoined,
	})
}

// canStop handles GET /v1/canstop.
func (g gateway) canStop(w http.ResponseWriter, r *http.Request) {
	if _, err := g.callOne(r, newCommand("CLUSTER", "CANSTOP")); err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"canStop": true})
}

// clients handles GET /v1/clients.
func (g gateway) clients(w http.ResponseWriter, r *http.Request) {
	v, err := g.callOne(r, newCommand("CLIENT", "LIST"))
	if err != nil {
		writeError(w, err)
		return
	}
	text, _ := v.([]byte)
	list := []map[string]any{}
	for line := range strings.Lines(string(text)) {
		client := map[string]any{}
		for pair := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(pair, "=")
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && name != "name" && name != "user" {
				client[camelCase(name)] = n
			} else {
				client[camelCase(name)] = value
			}
		}
		list = append(list, client)
	}
	writeJSON(w, http.StatusOK, map[string]any{"clients": list})
}

// slowlogShown is the largest number of entries in the answer.
const slowlogShown = "1000"

// slowlog handles GET /v1/slowlog.
func (g gateway) slowlog(w http.ResponseWriter, r *http.Request) {
	v, err := g.callOne(r, newCommand("SLOWLOG", "GET", slowlogShown))
	if err != nil {
		writeError(w, err)
		return
	}
	found, _ := v.([]any)
	list := make([]map[string]any, 0, len(found))
	for _, item := range found {
		if e, _ := item.([]any); len(e) >= 4 {
			list = append(list, map[string]any{"id": e[0], "at": e[1], "microseconds": e[2], "command": jsonValue(e[3])})
		}
	}
	writeJSON(w, http.StatusOK, map[string]any{"entries": list})
}

// aof handles GET /v1/aof.
func (g gateway) aof(w http.ResponseWriter, r *http.Request) {
	if err := g.broker.MaySeeStats(loginOf(r), false); err != nil {
		writeError(w, err)
		return
	}
	f := g.broker.Stats()
	l := &f.Log
	out := map[string]any{
		"state": l.State, "loading": f.Loading, "rewriting": l.Rewriting, "lastRewriteSeconds": l.LastRewrite.Seconds(), "lastRewriteFailed": l.LastFailed,
		"liveBytes": l.Live, "usedBytes": l.Sizes.Used, "diskBytes": l.Sizes.Disk, "bufferedBytes": l.Sizes.Buffered, "files": l.Sizes.Files,
		"batches": l.Sizes.Batches, "syncs": l.Sizes.Syncs, "slowSyncs": l.Sizes.Slow, "lastSyncSeconds": l.Sizes.SyncLast.Seconds(), "meanSyncSeconds": 0.0,
	}
	if l.LastRewrite < 0 {
		out["lastRewriteSeconds"] = nil // there was no rewrite yet
	}
	if n := l.Sizes.Syncs; n > 0 {
		out["meanSyncSeconds"] = l.Sizes.SyncTotal.Seconds() / float64(n)
	}
	if l.Full != nil {
		out["full"] = l.Full.Error()
	}
	if l.Err != nil {
		out["error"] = l.Err.Error()
	}
	writeJSON(w, http.StatusOK, out)
}

// secretDirectives are directives whose value is replaced by "(hidden)".
var secretDirectives = map[string]bool{"requirepass": true}

// config handles GET /v1/config.
func (g gateway) config(w http.ResponseWriter, r *http.Request) {
	v, err := g.callOne(r, newCommand("CONFIG", "GET", "*"))
	if err != nil {
		writeError(w, err)
		return
	}
	pairs, _ := v.([]any)
	list := make([]map[string]any, 0, len(pairs)/2)
	for i := 0; i+1 < len(pairs); i += 2 {
		name := jsonValue(pairs[i])
		value := jsonValue(pairs[i+1])
		if text, _ := name.(string); secretDirectives[text] && value != "" {
			value = "(hidden)"
		}
		list = append(list, map[string]any{"name": name, "value": value})
	}
	writeJSON(w, http.StatusOK, map[string]any{"directives": list})
}
