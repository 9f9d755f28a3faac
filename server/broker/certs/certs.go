package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"
)

const (
	checkInterval = time.Second // the shortest time between two checks of the files
	fileBytesMax  = 1 << 20     // the largest file that is read
)

// Files has the paths of the files, all in PEM: the certificate with its chain, its key, and the CA certificates that
// verify the certificates of the other side. CA may be "".
type Files struct{ Cert, Key, CA string }

// Store holds the certificates that were read last. Its methods may be called from any goroutine.
type Store struct {
	files Files
	auth  tls.ClientAuthType
	log   *slog.Logger

	mu        sync.Mutex // protects the fields below
	checkedAt time.Time
	versions  [3]fileVersion // of the files that were read last, even if they were invalid
	config    *tls.Config
}

// fileVersion tells whether a file has changed.
type fileVersion struct {
	size  int64
	mtime time.Time
}

// Open reads the files. auth says whether clients must have a certificate; the CA verifies it.
func Open(files Files, auth tls.ClientAuthType, log *slog.Logger) (*Store, error) {
	s := &Store{files: files, auth: auth, log: log}
	if auth != tls.NoClientCert && files.CA == "" {
		return nil, errors.New("certificates of clients cannot be judged without a file of the CA")
	}
	s.checkedAt = time.Now()
	s.versions, _ = s.statFiles()
	var err error
	s.config, err = s.load()
	return s, err
}

// Current returns the configuration from the files, with TLS 1.2 or later. It notices changed files after checkInterval at the
// latest. The caller must not modify the result.
func (s *Store) Current() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.Sub(s.checkedAt) >= checkInterval {
		s.checkedAt = now
		s.refresh()
	}
	return s.config
}

// refresh reads the files again if they have changed. If a file is missing, it is probably being replaced: refresh
// waits for the new one. The caller holds s.mu.
func (s *Store) refresh() {
	versions, err := s.statFiles()
	if err != nil || versions == s.versions {
		return
	}
	s.versions = versions
	config, err := s.load()
	if err != nil {
		s.log.Warn("the TLS certificates have changed and cannot be used; those before stay in force; "+
			"replace the files with a valid certificate and its key", "cert", s.files.Cert, "error", err)
		return
	}
	s.config = config
	s.log.Info("the TLS certificates were read again", "cert", s.files.Cert)
}

func (s *Store) statFiles() (versions [3]fileVersion, err error) {
	for i, path := range [...]string{s.files.Cert, s.files.Key, s.files.CA} {
		if path == "" {
			continue
		}
		info, err := os.Stat(path)
		if err != nil {
			return versions, err
		}
		versions[i] = fileVersion{info.Size(), info.ModTime()}
	}
	return versions, nil
}

func (s *Store) load() (*tls.Config, error) {
	cert, err := readFile(s.files.Cert)
	if err != nil {
		return nil, err
	}
	key, err := readFile(s.files.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", s.files.Cert, s.files.Key, err)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, ClientAuth: s.auth}
	if s.files.CA == "" {
		return config, nil
	}
	ca, err := readFile(s.files.CA)
	if err != nil {
		return nil, err
	}
	config.ClientCAs = x509.NewCertPool()
	if !config.ClientCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s: there is no certificate in it", s.files.CA)
	}
	return config, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if err == nil && len(b) > fileBytesMax {
		err = fmt.Errorf("%s: longer than %d bytes", path, fileBytesMax)
	}
	return b, err
}
