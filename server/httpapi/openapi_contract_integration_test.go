//go:build integration

package httpapi_test

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func init() { // the schema of a stream is that of the JSON in each event
	openapi3filter.RegisterBodyDecoder("text/event-stream", openapi3filter.JSONBodyDecoder)
}

// contract validates requests and answers against the OpenAPI document, and remembers what they have covered.
type contract struct {
	t          *testing.T
	schemas    openapi3.Schemas
	operations map[string]*routers.Route // by ID
	succeeded  map[string]bool           // the IDs of operations
	seen       map[*openapi3.Schema]map[string]bool
}

// newContract checks that a broker's document is valid. It then makes it strict: an object may have only the fields that it names.
func newContract(t *testing.T, c *servertest.Client) *contract {
	t.Helper()
	text := []byte(strings.TrimPrefix(c.Web("GET", "/v1/openapi.json"), "200 "))
	published, err := openapi3.NewLoader().LoadFromData(text)
	require.NoError(t, err)
	require.NoError(t, published.Validate(t.Context()))

	var tree map[string]any
	require.NoError(t, json.Unmarshal(text, &tree))
	forbidOtherFields(tree)
	text, err = json.Marshal(tree)
	require.NoError(t, err)
	strict, err := openapi3.NewLoader().LoadFromData(text)
	require.NoError(t, err)

	k := &contract{t, strict.Components.Schemas, map[string]*routers.Route{}, map[string]bool{}, map[*openapi3.Schema]map[string]bool{}}
	for path, item := range strict.Paths.Map() {
		for method, o := range item.Operations() {
			require.Regexp(t, `^[a-z]+([A-Z][a-z]+)+$`, o.OperationID, "%s %s", method, path)
			require.NotContains(t, k.operations, o.OperationID)
			k.operations[o.OperationID] = &routers.Route{Spec: strict, Path: path, PathItem: item, Method: method, Operation: o}
		}
	}
	for name, schema := range k.answerSchemas() {
		require.Nil(t, published.Components.Schemas[name].Value.AdditionalProperties.Has, "later versions may add fields to %s", name)
		require.True(t, !schema.Type.Is("object") || len(schema.Properties) > 0, "%s names no fields", name)
	}
	return k
}

func forbidOtherFields(node any) {
	object, _ := node.(map[string]any)
	for _, child := range object {
		forbidOtherFields(child)
	}
	if object["properties"] != nil {
		object["additionalProperties"] = false
	}
}

// answerSchemas returns the schemas that answers can have, by name.
func (k *contract) answerSchemas() map[string]*openapi3.Schema {
	found := map[string]*openapi3.Schema{}
	var add func(ref *openapi3.SchemaRef)
	add = func(ref *openapi3.SchemaRef) {
		if ref == nil {
			return
		}
		if name, ok := strings.CutPrefix(ref.Ref, "#/components/schemas/"); ok {
			found[name] = k.schemas[name].Value
		}
		s := ref.Value
		for _, part := range slices.Concat(slices.Collect(maps.Values(s.Properties)), s.OneOf, openapi3.SchemaRefs{s.Items, s.AdditionalProperties.Schema}) {
			add(part)
		}
	}
	for _, route := range k.operations {
		for _, response := range route.Operation.Responses.Map() {
			for _, media := range response.Value.Content {
				add(media.Schema)
			}
		}
	}
	return found
}

// note remembers the fields of a valid value.
func (k *contract) note(ref *openapi3.SchemaRef, value any) {
	if ref == nil {
		return
	}
	s := ref.Value
	if name, ok := strings.CutPrefix(ref.Ref, "#/components/schemas/"); ok {
		s = k.schemas[name].Value
	}
	for _, alternative := range s.OneOf {
		k.note(alternative, value)
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			k.note(s.Items, item)
		}
	case map[string]any:
		if k.seen[s] == nil {
			k.seen[s] = map[string]bool{}
		}
		for name, item := range value {
			k.seen[s][name] = true
			k.note(cmp.Or(s.Properties[name], s.AdditionalProperties.Schema), item)
		}
	}
}

// uncovered returns the operations that never succeeded, and the fields that no answer had.
func (k *contract) uncovered() (operations, fields []string) {
	for id := range k.operations {
		if !k.succeeded[id] {
			operations = append(operations, id)
		}
	}
	for name, schema := range k.answerSchemas() {
		for field := range schema.Properties {
			if !k.seen[schema][field] {
				fields = append(fields, name+"."+field)
			}
		}
	}
	return operations, fields
}

// caller calls the operations of one broker.
type caller struct {
	*contract
	node     *servertest.Server
	c        *servertest.Client
	base     string
	password string
}

func (k *contract) at(node *servertest.Server) *caller {
	c := node.Dial(k.t)
	return &caller{contract: k, node: node, c: c, base: "http://" + net.JoinHostPort(node.IP().String(), c.Info("server", "http_port"))}
}

// jsonBody is a request body that is sent as JSON.
type jsonBody string

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

// request builds a request from the document. name is the parameter in the path, if that has one. body is nil, a string or a jsonBody.
func (a *caller) request(id, name, query string, body any) *openapi3filter.RequestValidationInput {
	a.t.Helper()
	route := a.operations[id]
	require.NotNil(a.t, route, id)
	header := http.Header{}
	var text string
	switch body := body.(type) {
	case string:
		text = body
		header.Set("Content-Type", "application/octet-stream")
	case jsonBody:
		text = string(body)
		header.Set("Content-Type", "application/json")
	}
	if a.password != "" {
		header.Set("Authorization", "Bearer "+a.password)
	}
	path := pathParameter.ReplaceAllLiteralString(route.Path, url.PathEscape(name))
	r, err := http.NewRequestWithContext(a.t.Context(), route.Method, a.base+path+"?"+query, strings.NewReader(text))
	require.NoError(a.t, err)
	r.Header = header
	in := &openapi3filter.RequestValidationInput{Request: r, Route: route, Options: &openapi3filter.Options{
		IncludeResponseStatus: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc,
	}}
	if match := pathParameter.FindStringSubmatch(route.Path); match != nil {
		in.PathParams = map[string]string{match[1]: name}
	}
	return in
}

// try calls an operation, and validates its answer. Of a stream it reads the first event. If the broker accepts the request, the
// document must allow it too.
func (a *caller) try(id, name, query string, body any) (status int, answer any) {
	a.t.Helper()
	in := a.request(id, name, query, body)
	res, err := servertest.HTTPClient(a.t).Do(in.Request)
	require.NoError(a.t, err)
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode < http.StatusBadRequest {
		require.NoError(a.t, openapi3filter.ValidateRequest(a.t.Context(), a.request(id, name, query, body)), id)
		a.succeeded[id] = true
	}
	if res.Header.Get("Content-Type") == "text/event-stream" {
		return res.StatusCode, a.accept(in, res, a.nextEvent(bufio.NewReader(res.Body)))
	}
	text, err := io.ReadAll(res.Body)
	require.NoError(a.t, err)
	return res.StatusCode, a.accept(in, res, text)
}

// call is try for a request whose status is known.
func (a *caller) call(want int, id, name, query string, body any) any {
	a.t.Helper()
	status, answer := a.try(id, name, query, body)
	require.Equal(a.t, want, status, "%s %.100q %s: %v", id, name, query, answer)
	return answer
}

// watch validates events until one has a field.
func (a *caller) watch(field string) {
	a.t.Helper()
	in := a.request("streamEvents", "", "", nil)
	client := servertest.HTTPClient(a.t)
	client.Timeout *= 20 // an empty queue stays for minutes
	res, err := client.Do(in.Request)
	require.NoError(a.t, err)
	defer func() { _ = res.Body.Close() }()
	for lines := bufio.NewReader(res.Body); ; {
		data := a.nextEvent(lines)
		a.accept(in, res, data)
		if bytes.Contains(data, []byte(`"`+field+`":`)) {
			return
		}
	}
}

func (a *caller) nextEvent(lines *bufio.Reader) []byte {
	a.t.Helper()
	for {
		line, err := lines.ReadBytes('\n')
		require.NoError(a.t, err)
		if data, ok := bytes.CutPrefix(line, []byte("data: ")); ok {
			return data
		}
	}
}

// accept requires a valid answer, and returns its JSON.
func (a *caller) accept(in *openapi3filter.RequestValidationInput, res *http.Response, body []byte) (answer any) {
	a.t.Helper()
	require.NoError(a.t, a.validate(in, res.StatusCode, res.Header, body), "%s %s: %d %.2000s", in.Request.Method, in.Request.URL, res.StatusCode, body)
	media := in.Route.Operation.Responses.Status(res.StatusCode).Value.Content.Get(res.Header.Get("Content-Type"))
	if json.Unmarshal(body, &answer) == nil {
		a.note(media.Schema, answer)
	}
	return answer
}

func (k *contract) validate(in *openapi3filter.RequestValidationInput, status int, header http.Header, body []byte) error {
	out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: status, Header: header, Options: in.Options}
	return openapi3filter.ValidateResponse(k.t.Context(), out.SetBodyBytes(body))
}
