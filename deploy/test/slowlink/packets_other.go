//go:build !linux

package slowlink

import (
	"errors"
	"net"
)

// PacketLink is only available on Linux.
type PacketLink struct{}

// NewPacketLink returns an error.
func NewPacketLink(Config) (*PacketLink, error) {
	return nil, errors.New("a packet link needs Linux")
}

// Dial returns an error.
func (*PacketLink) Dial(uint16) (net.Conn, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (*PacketLink) Close() error { return nil }
