//go:build unix

// Package sqltest starts database servers for the tests and the benchmarks. The servers have no
// password, and a commit does not wait for the disk.
//
// A function that returns a Server can do so beside an error. The caller closes it in both cases.
package sqltest

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/internal/launch/redisproc"
)

// Server is a database's process on a free port of 127.0.0.1.
type Server struct {
	Name  string // "PostgreSQL", "MariaDB" or "MySQL"
	Dir   string
	Port  int
	DSN   string // without a schema
	Admin *sql.DB

	user *syscall.Credential // nil for the user of this program
	kill func()              // returns when the process has ended
}

// NewServer makes the folder and finds a port. Root's servers run as nobody: PostgreSQL refuses to
// run as root, and no server without a password should.
func NewServer(name string) (s *Server, err error) {
	s = &Server{Name: name, kill: func() {}}
	s.Dir, err = os.MkdirTemp("", "redlatch-sql")
	if err != nil { // another user can't enter t.TempDir
		return nil, err
	}
	s.Port, err = redisproc.FreePort()
	if err != nil || os.Geteuid() != 0 {
		return s, err
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return s, err
	}
	id, err := strconv.Atoi(nobody.Uid)
	if err != nil {
		return s, err
	}
	s.user = &syscall.Credential{Uid: uint32(id), Gid: uint32(id)} //nolint:gosec // ids have 32 bits
	return s, os.Chown(s.Dir, id, -1)
}

// Command returns a command that runs in the server's folder, as its user.
func (s *Server) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.SysProcAttr = s.Dir, &syscall.SysProcAttr{Credential: s.user}
	return cmd
}

func (s *Server) initialise(program string, args ...string) error {
	if out, err := s.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("initialise %s: %w\n%s", s.Name, err, out)
	}
	return nil
}

// Serve returns when the server answers. The signal must end it at once, with its children.
func (s *Server) Serve(cmd *exec.Cmd, signal syscall.Signal, driver string) (err error) {
	s.Admin, err = sql.Open(driver, s.DSN)
	if err != nil {
		return err
	}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	endWithParent(cmd.SysProcAttr, signal)
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // to the kernel, the parent is this thread
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	if err := <-started; err != nil {
		return err
	}
	s.kill = func() {
		_ = cmd.Process.Signal(signal)
		<-ended
	}
	for limit := time.After(3 * time.Minute); ; {
		if err = s.Admin.Ping(); err == nil {
			return nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-ended:
		case <-limit:
			s.kill()
		}
		return fmt.Errorf("%s does not answer: %w\n%s", s.Name, err, &output)
	}
}

// Close ends the process, and removes the folder. s may be nil.
func (s *Server) Close() (err error) {
	if s == nil {
		return nil
	}
	if s.Admin != nil {
		err = s.Admin.Close()
	}
	s.kill()
	return errors.Join(err, os.RemoveAll(s.Dir))
}

// Find looks first where Debian keeps a program, which is off an ordinary user's PATH.
func Find(program, debian, part string) (string, error) {
	if found, _ := filepath.Glob(filepath.Join(debian, program)); len(found) > 0 {
		return found[len(found)-1], nil
	}
	path, err := exec.LookPath(program)
	if err != nil {
		return "", fmt.Errorf("%w: run scripts/setup.sh %s", err, part)
	}
	return path, nil
}

// StartPostgres starts PostgreSQL. The program must have registered the driver "pgx".
func StartPostgres() (*Server, error) {
	const debian = "/usr/lib/postgresql/*/bin"
	initdb, err := Find("initdb", debian, "postgres")
	postgres, otherErr := Find("postgres", debian, "postgres")
	if err = cmp.Or(err, otherErr); err != nil {
		return nil, err
	}
	s, err := NewServer("PostgreSQL")
	if err != nil {
		return s, err
	}
	err = s.initialise(initdb, "-D", s.Dir, "--username=test", "--auth=trust", "--no-sync", "--locale=C", "--encoding=UTF8")
	if err != nil {
		return s, err
	}
	s.DSN = fmt.Sprintf("postgres://test@127.0.0.1:%d/postgres?sslmode=disable", s.Port)
	return s, s.Serve(s.Command(postgres, "-D", s.Dir, fmt.Sprint("--port=", s.Port),
		"--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--fsync=off"), syscall.SIGQUIT, "pgx")
}

// StartMySQL starts the MySQL or MariaDB that REDLATCH_MYSQLD names, or else the installed MariaDB.
// The program must have registered the driver "mysql".
func StartMySQL() (s *Server, err error) {
	program := os.Getenv("REDLATCH_MYSQLD")
	if program == "" {
		program, err = Find("mariadbd", "/usr/sbin", "mariadb")
		if err != nil {
			return nil, err
		}
	}
	version, err := exec.Command(program, "--no-defaults", "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("ask %s for its version: %w", program, err)
	}
	s, err = NewServer("MySQL")
	if err != nil {
		return s, err
	}
	args := []string{
		"--no-defaults", "--datadir=" + s.Dir, "--socket=socket", "--bind-address=127.0.0.1", fmt.Sprint("--port=", s.Port),
		"--innodb-flush-log-at-trx-commit=0", "--skip-log-bin",
	}
	if strings.Contains(string(version), "MariaDB") {
		s.Name = "MariaDB"
		args = append(args, "--skip-grant-tables", "--skip-name-resolve", "--skip-sync-frm", "--innodb-log-file-size=8M",
			"--innodb-file-per-table=0") // faster, but MySQL would refuse partitions
	} else {
		args = append(args, "--mysqlx=OFF")
		if err := s.initialise(program, append(args, "--initialize-insecure")...); err != nil {
			return s, err
		}
	}
	s.DSN = fmt.Sprintf("root@tcp(127.0.0.1:%d)/", s.Port)
	return s, s.Serve(s.Command(program, args...), syscall.SIGKILL, "mysql")
}
