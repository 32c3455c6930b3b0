package memnet

import (
	"bytes"
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

type packet = memberlist.Packet

// Gossip opens a port for gossip's packets and streams.
func (n *Network) Gossip(address string) (memberlist.Transport, error) {
	l, err := n.listen(address)
	if err != nil {
		return nil, err
	}
	return gossipTransport{l}, nil
}

type gossipTransport struct{ *listener }

func (t gossipTransport) PacketCh() <-chan *packet  { return t.packets }
func (t gossipTransport) StreamCh() <-chan net.Conn { return t.conns }
func (t gossipTransport) Shutdown() error           { return t.Close() }

func (t gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr.IP, t.addr.Port, nil
}

func (t gossipTransport) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	return t.network.DialContext(context.Background(), "tcp", address)
}

// WriteTo drops the packet if the port is closed or its queue is full, as UDP does.
func (t gossipTransport) WriteTo(message []byte, address string) (time.Time, error) {
	t.network.mu.Lock()
	defer t.network.mu.Unlock()
	now := time.Now()
	if to := t.network.listeners[address]; to != nil && len(to.packets) < backlog {
		to.packets <- &packet{Buf: bytes.Clone(message), From: t.addr, Timestamp: now}
	}
	return now, nil
}
