package convert

import "syscall"

// endsWithThread keeps the converter from outliving a killed node. It would hold the lock of the directory.
func endsWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
