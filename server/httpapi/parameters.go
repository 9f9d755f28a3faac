package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// check returns an error if the query is invalid, or has a parameter that the route would ignore.
func (r *route) check(u *url.URL) error {
	q, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return badRequest("a query that cannot be read: %v", err)
	}
	verb := r.verbOf(u.Path)
	var known []string
	for _, p := range r.params {
		if p.belongsTo(verb) {
			known = append(known, p.name)
		}
	}
	given := map[string]string{}
	for spelling, values := range q {
		name := parameterName(spelling)
		if !slices.Contains(known, name) {
			return errParameter(spelling, verb, known)
		}
		for _, value := range values {
			if earlier, repeats := given[name]; repeats && earlier != value {
				return badRequest("the parameter %q has several values; give one", name)
			}
			given[name] = value
		}
	}
	return nil
}

// errParameter returns the error for a parameter that a route, or its verb, does not have.
func errParameter(name, verb string, known []string) error {
	text := fmt.Sprintf("there is no parameter %q", name)
	if verb != "" {
		text += " for :" + verb
	}
	if len(known) == 0 {
		return badRequest("%s; it takes none", text)
	}
	return badRequest("%s; known are: %s", text, strings.Join(known, ", "))
}

// cutVerb splits "name:verb". ok is false if there is no verb, or another one.
func cutVerb(name string, verbs ...string) (what, verb string, ok bool) {
	what, verb, ok = strings.CutLast(name, ":")
	if !ok || !slices.Contains(verbs, verb) {
		return name, "", false
	}
	return what, verb, true
}

// parameters returns the query parameters. Names are in lower case. Spaces around names and values are removed, because
// people paste them by mistake.
func parameters(r *http.Request) map[string]string { return trimmed(exactParameters(r)) }

// trimmed returns parameters without the spaces around their values.
func trimmed(exact map[string]string) map[string]string {
	m := make(map[string]string, len(exact))
	for name, value := range exact {
		m[name] = strings.TrimSpace(value)
	}
	return m
}

// exactParameters returns the value of each query parameter. It keeps spaces, for values that are compared with the texts of
// users.
func exactParameters(r *http.Request) map[string]string {
	m := map[string]string{}
	for name, values := range r.URL.Query() {
		m[parameterName(name)] = values[len(values)-1]
	}
	return m
}

func parameterName(spelling string) string { return strings.ToLower(strings.TrimSpace(spelling)) }

// boolParameter returns a parameter that is true or false, or def if it is not set.
func boolParameter(p map[string]string, name string, def bool) (bool, error) {
	value, given := p[name]
	if !given {
		return def, nil
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return false, badRequest("%s is true or false", name)
	}
	return on, nil
}

// countParameter returns the parameter count, or def if it is not set.
func countParameter(p map[string]string, def, most int) (int, error) {
	if p["count"] == "" {
		return def, nil
	}
	n, err := strconv.Atoi(p["count"])
	if err != nil || n < 1 || n > most {
		return 0, badRequest("count is 1 to %d", most)
	}
	return n, nil
}
