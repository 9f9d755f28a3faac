package redis

import (
	"crypto/x509"
	"sync"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// useBuiltInRoots makes TLS trust Mozilla's root certificates on a system that has none, such as Disqo's image. An import of package
// fallback would parse them at each start of a broker or a health check.
var useBuiltInRoots = sync.OnceFunc(func() {
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	x509.SetFallbackRoots(pool)
})
