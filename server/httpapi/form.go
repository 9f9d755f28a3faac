package httpapi

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
)

// form has the parameters of a form in a request of RestMQ.
type form map[string][]byte

// readForm reads a form that may have the parameters names, and always queue, because some clients always send it. Any
// other parameter is an error. It is probably the rest of a value that contains an & without escape.
func readForm(w http.ResponseWriter, r *http.Request, limit int64, names ...string) (form, error) {
	raw, err := readBody(w, r, formBytes(limit))
	if err != nil {
		return nil, err
	}
	return parseForm(r, raw, names...)
}

// formBytes returns how long a form with a value of limit bytes may be. Escapes can triple the size.
func formBytes(limit int64) int64 { return 3*limit + 1<<10 }

// parseForm reads the form in the body of a request. As in RestMQ, parameters may be in the URL instead.
func parseForm(r *http.Request, raw []byte, names ...string) (form, error) {
	f := formReader{names: names, values: form{}}
	kind, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	var err error
	if kind == "multipart/form-data" {
		err = f.multipart(raw, params["boundary"])
	} else {
		err = f.encoded(raw)
	}
	query := r.URL.Query()
	for _, name := range append(names, "queue") {
		if f.values[name] == nil && query.Has(name) {
			f.values[name] = []byte(query.Get(name))
		}
	}
	return f.values, err
}

// get returns the first of these parameters that the form has.
func (f form) get(names ...string) ([]byte, error) {
	for _, name := range names {
		if value := f[name]; value != nil {
			return value, nil
		}
	}
	return nil, badRequest("the form has no parameter %s; send it with curl --data-urlencode '%s=...'", names[0], names[0])
}

// wordBytesMax limits the word of readWord.
const wordBytesMax = 1 << 10

// readWord returns the only parameter of a form, a word in any case.
func readWord(w http.ResponseWriter, r *http.Request, name string) (string, error) {
	f, err := readForm(w, r, wordBytesMax, name)
	if err != nil {
		return "", err
	}
	word, err := f.get(name)
	return strings.ToLower(strings.TrimSpace(string(word))), err
}

// formReader reads a form.
type formReader struct {
	names  []string // the parameters that it may have, except queue; the first one is the main one
	values form
}

// add is called for each parameter of the form.
func (f *formReader) add(name string, value []byte) error {
	switch {
	case name != "queue" && !slices.Contains(f.names, name):
		return badRequest("the form has a parameter %.40q, but it takes only %s and queue; write an ampersand in its value as %%26, or send it with curl --data-urlencode '%s=...'",
			name, strings.Join(f.names, ", "), f.names[0])
	case name != "queue" && f.values[name] != nil:
		return badRequest("the form has the parameter %s twice; write an ampersand in its value as %%26", name)
	}
	f.values[name] = append([]byte{}, value...)
	return nil
}

// encoded reads a form in the format of browsers and of curl -d.
func (f *formReader) encoded(raw []byte) error {
	text, err := decodeText(raw, encoding.Nop)
	if err != nil {
		return err
	}
	for pair := range strings.SplitSeq(string(text), "&") {
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		plain, err := url.QueryUnescape(value)
		if err == nil {
			name, err = url.QueryUnescape(name)
		}
		if err != nil {
			return badRequest("the parameter %.40s of the form cannot be read: %v; write a %% as %%25, or send it with curl --data-urlencode '%s=...'", name, err, f.names[0])
		}
		if err := f.add(name, []byte(plain)); err != nil {
			return err
		}
	}
	return nil
}

// multipart reads a form in the format of curl -F.
func (f *formReader) multipart(raw []byte, boundary string) error {
	if boundary == "" {
		return badRequest("the Content-Type of the form has no boundary; let the client set that header")
	}
	parts := multipart.NewReader(bytes.NewReader(raw), boundary)
	for {
		part, err := parts.NextPart()
		if err == io.EOF { // no errors.Is: a wrapped io.EOF means that the form is incomplete
			return nil
		}
		var value []byte
		if err == nil {
			value, err = io.ReadAll(part)
		}
		if err != nil {
			return badRequest("the multipart form cannot be read: %v", err)
		}
		if err := f.add(part.FormName(), value); err != nil {
			return err
		}
	}
}
