package auth

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// Credentials returns gRPC server credentials for connections whose TLS handshake the node's listener (Splitter) has
// already done. They reject other connections, and pass the peer's identity on to the gRPC interceptors (Guard).
func Credentials() credentials.TransportCredentials { return handshakeDone{} }

// handshakeDone are gRPC transport credentials for connections whose TLS handshake is already complete.
type handshakeDone struct{}

// connInfo is the gRPC AuthInfo that gives a call access to its TLS connection and the peer's identity.
type connInfo struct {
	credentials.CommonAuthInfo
	conn *Conn
}

// AuthType implements credentials.AuthInfo.
func (connInfo) AuthType() string { return "tls" }

var errNotSplit = errors.New("the gRPC connection bypassed the node's TLS listener")

func (handshakeDone) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, ok := raw.(*Conn)
	if !ok {
		return nil, nil, errNotSplit
	}
	common := credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}
	return conn, connInfo{CommonAuthInfo: common, conn: conn}, nil
}

func (handshakeDone) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("server credentials cannot be used for a gRPC client")
}

func (handshakeDone) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (s handshakeDone) Clone() credentials.TransportCredentials { return s }

func (handshakeDone) OverrideServerName(string) error { return nil }

// connOf returns a gRPC call's TLS connection, or nil if the call did not come through the node's TLS listener
// (Splitter).
func connOf(ctx context.Context) *Conn {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, ok := p.AuthInfo.(connInfo)
	if !ok {
		return nil
	}
	return info.conn
}
