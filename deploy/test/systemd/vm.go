//go:build linux && real

package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// vmMarker is a file that only VMs have.
const vmMarker = "/usr/lib/comfyume-test-vm"

// vmNetworkUnit does for a VM what NewMachine does for a container's namespace.
const vmNetworkUnit = `[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=/bin/sh -ec 'modprobe -a virtio_pci virtio_net; ip link set eth0 up; ip address add %s/24 dev eth0; ip route add default via %s'
`

// BootVM shuts a container down, copies its files to a disk image and boots that in qemu. From then
// on, Boot and PowerCut apply to the VM. The processor is emulated, because test hosts often lack
// KVM, so do slow setup in the container first.
func (m *Machine) BootVM(t testing.TB, memoryMiB int) {
	t.Helper()
	n := m.network
	if !n.options.VMs {
		t.Fatal("BootVM needs Options.VMs")
	}
	if m.process != nil {
		m.PowerOff(t)
	}
	writeFile(t, m.root+vmMarker, "", 0o644)
	writeFile(t, m.root+"/etc/systemd/system/test-network.service", fmt.Sprintf(vmNetworkUnit, m.IP, hubIP), 0o644)
	must(t, os.MkdirAll(m.root+"/etc/systemd/system/sysinit.target.wants", 0o755))
	must(t, os.Symlink("../test-network.service", m.root+"/etc/systemd/system/sysinit.target.wants/test-network.service"))
	// Without udev, the serial console's device never appears. The others only slow the boot down.
	for _, masked := range []string{"serial-getty@ttyS0.service", "getty.target", "e2scrub_reap.service", "timers.target"} {
		must(t, os.Symlink("/dev/null", m.root+"/etc/systemd/system/"+masked))
	}
	for _, unused := range []string{"/usr/share/doc", "/usr/share/locale", "/usr/share/man", "/usr/share/qemu"} {
		must(t, os.RemoveAll(m.root+unused))
	}
	output(t, n.tool("usr/sbin/mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0,lazy_journal_init=1", "-d", m.root, m.root+".img", "30G"))

	n.ip(t, "link delete "+m.id, "tuntap add "+m.id+" mode tap", "link set "+m.id+" master br0 up")
	m.vmMiB = memoryMiB
	m.Boot(t)
}

// mountForQemu makes the devices and the disk images visible in the tools tree, where qemu runs.
func (n *Network) mountForQemu(t testing.TB) {
	t.Helper()
	must(t, os.MkdirAll(n.path("tools", n.work), 0o755))
	for _, dir := range []string{"/dev", n.work} {
		must(t, syscall.Mount(dir, n.path("tools", dir), "", syscall.MS_BIND, ""))
	}
}

func (m *Machine) qemu() *exec.Cmd {
	// cache=unsafe keeps every write that the guest's kernel has issued, as a disk with a protected
	// cache does. Debian's cloud kernel has the NVMe driver built in, so it needs no initramfs.
	cmd := exec.Command("/usr/bin/qemu-system-x86_64",
		"-accel", "tcg", "-cpu", "qemu64", "-m", strconv.Itoa(m.vmMiB), "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
		"-kernel", "/boot/vmlinuz", "-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off no_timer_check panic=-1",
		"-drive", "file="+m.root+".img,format=raw,if=none,id=disk,cache=unsafe", "-device", "nvme,drive=disk,serial=1",
		"-netdev", "tap,id=net,script=no,downscript=no,ifname="+m.id, "-device", "virtio-net-pci,netdev=net,romfile=,mac="+m.mac())
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Chroot: m.network.path("tools")}
	return cmd
}
