"""rsyslog 8.2302: ompgsql silently loses the rows of a transaction whose COMMIT fails once. In the control, no COMMIT fails."""
import glob, os, pathlib, subprocess, sys, tempfile, time, uuid

broker, topic = "localhost:9092", str(uuid.uuid4())
os.environ["PATH"] += ":" + ":".join(["/usr/sbin", *glob.glob("/usr/lib/postgresql/*/bin")])
failure = "NULL" if "control" in sys.argv else "RAISE serialization_failure"

# A deferred trigger runs during COMMIT. A rollback does not reset the sequence, so a second attempt would succeed.
schema = f"""
CREATE TABLE logs (message int);
CREATE SEQUENCE attempts;
CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF nextval('attempts') = 1 THEN {failure}; END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER fail_once AFTER INSERT ON logs INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.message = 2) EXECUTE FUNCTION fail_once();
"""
config = f"""
global(workDirectory=".")
module(load="imkafka")
module(load="ompgsql")
template(name="insert" type="string" option.stdsql="on" string="INSERT INTO logs VALUES ('%rawmsg%')")
ruleset(name="database" queue.type="Disk" queue.filename="queue" queue.checkpointInterval="1" queue.syncqueuefiles="on") {{
    action(type="ompgsql" conninfo="dbname=postgres" template="insert" action.resumeRetryCount="-1" action.resumeInterval="1")
}}
input(type="imkafka" broker="{broker}" topic="{topic}" consumergroup="{topic}" ruleset="database" confParam=["auto.offset.reset=earliest"])
syslog.* action(type="omfile" file="/dev/stderr")
"""

def run(*command, stdin=""):
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout.strip()

def sql(statement):
    return run("psql", "-XAtc", statement, "postgres")

def send(message):
    run("kcat", "-P", "-b", broker, "-t", topic, "-p", "0", stdin=message)

def wait_for(query):
    deadline = time.monotonic() + 60
    while not sql(query):
        if time.monotonic() > deadline:
            sys.exit(f"no result within a minute: {query}")
        time.sleep(0.5)

with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    os.environ.update(PGDATA="data", PGHOST=directory)
    pathlib.Path("rsyslog.conf").write_text(config)
    run("initdb", "--no-sync", "--auth=trust")
    run("pg_ctl", "start", "-l", "postgres.log", "-o", f"-k {directory} -c listen_addresses=")
    rsyslog = None
    try:
        sql(schema)
        send("1")
        rsyslog = subprocess.Popen(["rsyslogd", "-n", "-C", "-iNONE", "-f", "rsyslog.conf"])
        wait_for("SELECT 1 FROM logs WHERE message = 1")
        send("2")
        wait_for("SELECT 1 FROM attempts WHERE is_called")
        send("3")
        wait_for("SELECT 1 FROM logs WHERE message = 3")
        time.sleep(10)  # Leaves time for a retry.
        print("written", [int(row) for row in sql("SELECT message FROM logs ORDER BY 1").split()])
    finally:
        if rsyslog:
            rsyslog.kill()
            rsyslog.wait()
        run("pg_ctl", "stop", "-m", "immediate")
