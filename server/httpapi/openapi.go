package httpapi

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// object is a JSON object in the OpenAPI document.
type object = map[string]any

// componentsJSON has the schemas that the routes name. Most answers are converted from RESP replies, and have no Go type from which
// a schema could be derived. So the tests compare real answers with this file. The schemas of answers allow further fields, which
// later versions may add.
//
//go:embed openapi_components.json
var componentsJSON []byte

// eventSchema is the only answer that is a stream. It describes the data of each event.
const eventSchema = "event"

// commonStatuses are statuses that every route can answer: to an unknown parameter, to a stranger, and under overload.
var commonStatuses = []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusServiceUnavailable}

// serveOpenAPI handles GET /v1/openapi.json. It describes all routes.
func serveOpenAPI(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Content-Type", jsonType)
	w.Header().Add("Vary", prefixHeader)
	_ = json.NewEncoder(w).Encode(object{
		"openapi":    "3.1.0",
		"info":       object{"title": "Disqo", "version": "1", "description": "Each request is a command of the RESP port; docs/reference/commands.md says what they do."},
		"servers":    []object{{"url": cmp.Or(forwardedPrefix(request), "/")}},
		"security":   []object{{"user": []string{}}, {"password": []string{}}, {}}, // the last is for a broker without a password
		"paths":      describePaths(),
		"components": describeComponents(),
	})
}

func describePaths() map[string]object {
	paths := map[string]object{}
	for _, r := range routes {
		for _, o := range r.operations {
			path := strings.ReplaceAll(r.path, "...}", "}")
			if o.verb != "" {
				path += ":" + o.verb
			}
			if paths[path] == nil {
				paths[path] = object{}
			}
			paths[path][strings.ToLower(r.method)] = r.describe(&o, path)
		}
	}
	return paths
}

func describeComponents() (components map[string]object) {
	if err := json.Unmarshal(componentsJSON, &components); err != nil {
		panic(err) // a bug: the file is embedded in the program
	}
	components["schemas"]["options"] = optionsSchema(false)
	components["schemas"]["newOptions"] = optionsSchema(true)
	return components
}

// describe describes one operation of the route.
func (r *route) describe(o *operation, path string) object {
	var params []object
	for _, name := range []string{"queue", "id", "name", "pattern"} {
		if strings.Contains(path, "{"+name+"}") {
			params = append(params, object{"name": name, "in": "path", "required": true, "schema": object{"type": "string"}})
		}
	}
	for _, p := range r.params {
		if p.belongsTo(o.verb) {
			params = append(params, object{"name": p.name, "in": "query", "description": p.description, "schema": object{"type": p.kind}})
		}
	}
	responses := object{}
	for _, status := range slices.Concat(r.statuses, commonStatuses) {
		response := object{"description": http.StatusText(status)}
		if status != http.StatusNoContent {
			response["content"] = o.content(status)
		}
		responses[strconv.Itoa(status)] = response
	}
	described := object{"operationId": o.id, "summary": o.summary, "responses": responses}
	if params != nil {
		described["parameters"] = params
	}
	if o.request != "" {
		described["requestBody"] = object{"$ref": "#/components/requestBodies/" + o.request}
	}
	return described
}

// content describes the body of an answer, by media type.
func (o *operation) content(status int) object {
	named := func(schema string) object { return object{"schema": object{"$ref": "#/components/schemas/" + schema}} }
	failure := named(cmp.Or(o.failure, "error"))
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden: // access.go refuses with a text, and commands with JSON
		return object{jsonType: failure, "text/plain": object{"schema": object{"type": "string"}}}
	case status >= http.StatusBadRequest:
		return object{jsonType: failure}
	case o.answer == eventSchema:
		return object{eventsType: named(o.answer)}
	}
	return object{jsonType: named(o.answer)}
}
