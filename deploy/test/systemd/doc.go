//go:build linux && real

// Package systemd boots Debian machines with a real systemd for tests.
//
// [Run] starts the calling test again in network, mount and PID namespaces of its own, which have
// no route out. There the test's process is the machines' whole outside world: it answers as
// Tailscale, GitHub, PyPI, Let's Encrypt and a model host under their real names, so commands need
// no test flags. http.DefaultClient, and so e2e.Client, reaches the workshop at [URL].
//
//	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
//		server := n.StartServer(t)
//		gpu := n.AddGPU(t, server, "gpu1")
//		gpu.PowerCut(t)
//		gpu.Boot(t)
//		t.Log(server.Run(t, "comfyume-agent doctor"))
//	})
//
// Machines are systemd-nspawn containers. [Machine.BootVM] moves one to qemu when a test needs a
// kernel of its own: for memory limits, NFS, or a power cut that loses unwritten data.
//
// The tests need root on x86 Linux. Nothing is installed on the host, and the Debian trees are
// kept in the user's cache folder. With COMFYUME_TEST_HOLD=1, a failed test leaves its machines
// running and prints how to enter them.
package systemd
