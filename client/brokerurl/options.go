package brokerurl

import (
	"errors"
	"fmt"
	"net/url"
)

// The options of a URL.
const (
	spread   = "spread"
	discover = "discover"
	caFile   = "ssl_ca_certs"
)

// options has the values that are not empty, by name. Each node of a URL may bring some.
type options map[string]string

// read adds the options that follow a question mark.
func (o options) read(query string) error {
	values, err := url.ParseQuery(query)
	if err != nil {
		return errMalformed
	}
	for name, list := range values {
		if name != spread && name != discover && name != caFile {
			return errors.New("the URL has an unknown option: it takes only spread, discover and ssl_ca_certs" + encodingHint)
		}
		for _, value := range list {
			if err := o.set(name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o options) set(name, value string) error {
	switch {
	case value == "":
	case name != caFile && value != "true" && value != "false":
		return fmt.Errorf("%s in the URL must be true or false", name)
	case o[name] != "" && o[name] != value:
		return fmt.Errorf("the URL has two values for %s: keep only one", name)
	default:
		o[name] = value
	}
	return nil
}
