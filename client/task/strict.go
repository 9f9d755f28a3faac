package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// argument is a field that encoding/json reads from the top level of the arguments.
type argument struct {
	name     string
	depth    int  // of embedding
	tagged   bool // the name comes from a tag
	required bool
	nullable bool // null is one of its values; for the others, encoding/json would skip it
}

// signature finds the arguments that are missing in a message.
type signature struct {
	arguments []argument
	raw       reflect.Type // a struct with a json.RawMessage for each argument, so that encoding/json itself matches the names
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

func signatureOf(t reflect.Type) (*signature, error) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || reflect.PointerTo(t).Implements(unmarshaler) {
		return nil, errors.New("its arguments must be a struct without the method UnmarshalJSON")
	}
	s := &signature{}
	var fields []reflect.StructField
	all := argumentsOf([]reflect.Type{t}, true)
	for i, a := range all {
		if isHidden(all, i) {
			continue
		}
		s.arguments = append(s.arguments, a)
		tag := reflect.StructTag(`json:"` + a.name + `,"`)
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: reflect.TypeFor[json.RawMessage](), Tag: tag})
	}
	s.raw = reflect.StructOf(fields)
	return s, nil
}

// validName matches the names that encoding/json accepts in a tag.
var validName = regexp.MustCompile(`^[\pL\p{Nd}!#$%&()*+\-./:;<=>?@\[\]^_{|}~ ]+$`)

// argumentsOf returns the fields of the last struct in path, each of which is embedded in the one before it. Unless required is set, all
// are optional.
func argumentsOf(path []reflect.Type, required bool) (all []argument) {
	for f := range path[len(path)-1].Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		a := argument{name: name, depth: len(path), tagged: validName.MatchString(name)}
		isPointer := f.Type.Kind() == reflect.Pointer
		t := f.Type
		if isPointer {
			t = t.Elem()
		}
		embedsStruct := f.Anonymous && t.Kind() == reflect.Struct
		switch {
		case tag == "-", !f.IsExported() && !embedsStruct:
			continue
		case embedsStruct && !a.tagged:
			if !slices.Contains(path, t) {
				all = append(all, argumentsOf(append(path, t), required && !isPointer)...)
			}
			continue
		case !a.tagged:
			a.name = f.Name
		}
		mayBeOmitted := slices.ContainsFunc(strings.Split(options, ","), func(o string) bool { return o == "omitempty" || o == "omitzero" })
		a.required = required && !isPointer && !mayBeOmitted
		a.nullable = isNullable(t)
		all = append(all, a)
	}
	return all
}

// isNullable reports whether null is a value of a type.
func isNullable(t reflect.Type) bool {
	kinds := []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}
	return slices.Contains(kinds, t.Kind()) || reflect.PointerTo(t).Implements(unmarshaler)
}

// isHidden reports whether encoding/json ignores a field because another one has its name. The least deep one wins, and then a tagged one.
// In a tie, none does.
func isHidden(all []argument, index int) bool {
	a := all[index]
	for i, other := range all {
		winsOrTies := other.depth < a.depth || other.depth == a.depth && (other.tagged || !a.tagged)
		if i != index && other.name == a.name && winsOrTies {
			return true
		}
	}
	return false
}

// check returns an error that names the required arguments that are missing or null.
func (s *signature) check(encoded json.RawMessage) error {
	values := reflect.New(s.raw)
	if err := json.Unmarshal(encoded, values.Interface()); err != nil {
		return err
	}
	var missing []string
	for i, a := range s.arguments {
		value := values.Elem().Field(i).Bytes()
		isSet := value != nil && (a.nullable || string(value) != "null")
		if a.required && !isSet {
			missing = append(missing, a.name)
		}
	}
	if missing != nil {
		return fmt.Errorf("required arguments are missing: %s", strings.Join(missing, ", "))
	}
	return nil
}
