package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// serveOpenAPI handles GET /v1/openapi.json. It describes all routes.
func serveOpenAPI(w http.ResponseWriter, request *http.Request) {
	paths := map[string]map[string]any{}
	for _, r := range routes {
		path := strings.ReplaceAll(r.path, "...}", "}")
		verbs := r.verbs
		if verbs == nil {
			verbs = []string{""}
		}
		for _, verb := range verbs {
			p := path
			if verb != "" {
				p += ":" + verb
			}
			if paths[p] == nil {
				paths[p] = map[string]any{}
			}
			paths[p][strings.ToLower(r.method)] = r.operation(path, verb)
		}
	}
	w.Header().Set("Content-Type", jsonType)
	w.Header().Add("Vary", prefixHeader)
	_ = json.NewEncoder(w).Encode(map[string]any{
		"openapi": "3.1.0",
		"info":    map[string]any{"title": "Disqo", "version": "1", "description": "Each request is a command of the RESP port; docs/commands.md says what they do."},
		"servers": []any{map[string]any{"url": cmp.Or(forwardedPrefix(request), "/")}},
		"paths":   paths,
		"components": map[string]any{"schemas": map[string]any{"error": map[string]any{
			"type": "object",
			"properties": map[string]any{"error": map[string]any{
				"type": "object", "properties": map[string]any{"code": map[string]any{"type": "string"}, "message": map[string]any{"type": "string"}},
			}},
		}}},
	})
}

// commonStatuses are statuses that every route can answer.
var commonStatuses = []int{http.StatusUnauthorized, http.StatusForbidden}

// operation describes a method of a path. verb is "" if the path has no verbs.
func (r *route) operation(path, verb string) map[string]any {
	var params []map[string]any
	for _, name := range []string{"queue", "id", "name", "pattern"} {
		if strings.Contains(path, "{"+name+"}") {
			params = append(params, map[string]any{"name": name, "in": "path", "required": true, "schema": map[string]any{"type": "string"}})
		}
	}
	for _, p := range r.params {
		if !p.belongsTo(verb) {
			continue
		}
		params = append(params, map[string]any{"name": p.name, "in": "query", "description": p.description, "schema": map[string]any{"type": p.kind}})
	}
	responses := map[string]any{}
	for _, s := range slices.Concat(r.statuses, commonStatuses) {
		response := map[string]any{"description": http.StatusText(s)}
		switch {
		case s >= 400:
			response["content"] = map[string]any{jsonType: map[string]any{"schema": map[string]any{"$ref": "#/components/schemas/error"}}}
		case s != http.StatusNoContent:
			response["content"] = map[string]any{jsonType: map[string]any{}}
		}
		responses[strconv.Itoa(s)] = response
	}
	op := map[string]any{"summary": r.summary, "responses": responses}
	if params != nil {
		op["parameters"] = params
	}
	if r.contentType != "" {
		media := map[string]any{}
		if strings.HasPrefix(path, settingsPath) {
			media["schema"] = optionsSchema()
		}
		op["requestBody"] = map[string]any{"required": true, "content": map[string]any{r.contentType: media}}
	}
	return op
}
