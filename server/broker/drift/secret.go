package drift

import (
	"bytes"
	"crypto/ecdh"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"errors"
)

// Whoever sees a hash of a password can test guesses against it, also if the hash has a salt. So nodes use the Diffie-Hellman
// private equality test, on the curve P-256. They hash their secrets to the points X and Y, and choose new random keys a and b:
//
//	challenge  aX
//	proof      bY, b(aX)
//
// The secrets are equal if a(bY) is b(aX). A recording confirms no guess. A peer can test one guess in each exchange, as a client
// can with AUTH. A point is written as its x coordinate.

const pointSize = 32

var errNoPoint = errors.New("drift: not a point of the curve")

// hashToPoint returns a point whose discrete logarithm nobody knows. Half of all hashes are points.
func hashToPoint(label, secret string) []byte {
	for x := sha256.Sum256([]byte("disqo drift\n" + label + "\n" + secret)); ; x = sha256.Sum256(x[:]) {
		if _, err := parsePoint(x[:]); err == nil {
			return x[:]
		}
	}
}

// parsePoint returns one of the two points with an x coordinate. Their multiples have equal x coordinates, too.
func parsePoint(x []byte) (*ecdh.PublicKey, error) {
	const compressed, uncompressed = 2, 4 // the first byte in SEC 1
	_, y := elliptic.UnmarshalCompressed(elliptic.P256(), append([]byte{compressed}, x...))
	if y == nil {
		return nil, errNoPoint
	}
	return ecdh.P256().NewPublicKey(append(append([]byte{uncompressed}, x...), y.FillBytes(make([]byte, pointSize))...))
}

func multiply(key *ecdh.PrivateKey, point []byte) ([]byte, error) {
	p, err := parsePoint(point)
	if err != nil {
		return nil, err
	}
	return key.ECDH(p)
}

// blind multiplies a secret point by a new key.
func blind(secret []byte) (key *ecdh.PrivateKey, blinded []byte, err error) {
	if key, err = ecdh.P256().GenerateKey(rand.Reader); err != nil {
		return nil, nil, err
	}
	blinded, err = multiply(key, secret)
	return key, blinded, err
}

// prove answers a challenge, which is the peer's blinded secret.
func prove(secret, challenge []byte) (proof []byte, err error) {
	key, own, err := blind(secret)
	if err != nil {
		return nil, err
	}
	theirs, err := multiply(key, challenge)
	return append(own, theirs...), err
}

// provesEqual reports whether a peer has the secret that this node has blinded with key.
func provesEqual(key *ecdh.PrivateKey, proof []byte) bool {
	if len(proof) != 2*pointSize {
		return false
	}
	theirs, err := multiply(key, proof[:pointSize])
	return err == nil && bytes.Equal(theirs, proof[pointSize:])
}
