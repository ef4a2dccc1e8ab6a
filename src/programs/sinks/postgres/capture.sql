-- Change capture: triggers copy each changed row into a log table, in the transaction that changes it.
--
-- This runs in single-user mode straight after initdb, where an empty line after a semicolon ends a command. Its objects
-- then get system OIDs, so publications leave them out. Dumps and migration tools skip information_schema.

-- The order is the position in the WAL, because a sequence would change the program's lastval().
create table information_schema._retrial_log (
    xid xid8, lsn pg_lsn, client text, kind text, relation oid, old text, new text
);
create index on information_schema._retrial_log (xid);

-- Logical decoding skips a table that is marked as the target of a rewrite, whatever the plugin.
update pg_class set relrewrite = oid where relname = '_retrial_log';

-- retrial.client is unset while `init` runs. The settings make the text of a row independent of the session.
create function information_schema._retrial_write(kind text, relation oid, old anyelement, new anyelement)
returns boolean language plpgsql security definer
set search_path = pg_catalog set timezone = 'UTC' set datestyle = 'ISO' set intervalstyle = 'postgres'
set bytea_output = 'hex' set extra_float_digits = 1 as $$
begin
    if current_setting('retrial.client', true) <> '' then
        insert into information_schema._retrial_log values (pg_current_xact_id(), pg_current_wal_insert_lsn(),
            current_setting('retrial.client'), kind, relation, to_json(old), to_json(new));
    end if;
    return false;
end $$;

create function information_schema._retrial_truncate() returns trigger language plpgsql security definer
set search_path = pg_catalog as $$
begin
    execute format('select count(information_schema._retrial_write(''row'', %s, t.*, null)) from only %s t',
        tg_relid, tg_relid::regclass);
    -- TRUNCATE also removes the rows that its snapshot does not show.
    perform information_schema._retrial_write('truncate', tg_relid, null::text, null);
    return null;
end $$;

-- Gives triggers to each new table, and enables them after DISABLE TRIGGER ALL. Both commands have locked the table.
--
-- A row is logged by the trigger's condition, which is evaluated as soon as the row has changed, and is false. So the
-- order is right even if other triggers change the row again, and no trigger event is ever pending.
create function information_schema._retrial_watch() returns void language plpgsql
set search_path = pg_catalog as $$
declare
    relation regclass;
    command text;
    arguments text;
begin
    for relation in select oid from pg_class where oid >= 16384 and relkind = 'r' and relpersistence <> 't'
        except select tgrelid from pg_trigger where tgname = '_retrial_insert' and tgenabled = 'A' order by 1
    loop
        if not exists (select from pg_trigger where tgrelid = relation and tgname = '_retrial_insert') then
            for command, arguments in values ('insert', 'null, new.*'), ('update', 'old.*, new.*'), ('delete', 'old.*, null') loop
                execute format('create trigger _retrial_%s after %1$s on %s for each row
                    when (information_schema._retrial_write(''row'', %s, %s))
                    execute function suppress_redundant_updates_trigger()', command, relation, relation::oid, arguments);
            end loop;
            execute format('create trigger _retrial_truncate before truncate on %s
                execute function information_schema._retrial_truncate()', relation);
            -- Like those of foreign keys, internal triggers are not listed or dumped.
            update pg_trigger set tgisinternal = true where tgrelid = relation and starts_with(tgname, '_retrial_');
            -- CREATE TABLE AS has already filled it.
            execute format('select count(information_schema._retrial_write(''row'', %s, null, t.*)) from only %s t',
                relation::oid, relation);
        end if;
        execute format('alter table only %s enable always trigger _retrial_insert, enable always trigger _retrial_update,
            enable always trigger _retrial_delete, enable always trigger _retrial_truncate', relation);
    end loop;
end $$;

create function information_schema._retrial_ddl() returns event_trigger language plpgsql security definer
set search_path = pg_catalog as $$
declare
    role text := current_setting('session_replication_role');
begin
    if tg_event = 'sql_drop' then
        perform information_schema._retrial_write('drop', objid, concat(nullif(schema_name, 'public') || '.', object_name), null)
        from pg_event_trigger_dropped_objects() where object_type = 'table' and not is_temporary;
    elsif current_setting('retrial.nested', true) is distinct from 'on' then
        perform information_schema._retrial_write('ddl', 0, null::text, null);
        perform set_config('retrial.nested', 'on', true);
        -- The program's own event triggers must not fire. The setting discards all plans, so it changes only for them.
        perform set_config('session_replication_role', 'replica', true) from pg_event_trigger where oid >= 16384;
        perform information_schema._retrial_watch();
        perform set_config('retrial.nested', '', true), set_config('session_replication_role', role, true);
    end if;
end $$;

create event trigger _retrial_ddl on ddl_command_end execute function information_schema._retrial_ddl();
create event trigger _retrial_drop on sql_drop execute function information_schema._retrial_ddl();
alter event trigger _retrial_ddl enable always;
alter event trigger _retrial_drop enable always;
-- The members of an extension are not dumped.
alter extension plpgsql add event trigger _retrial_ddl;
alter extension plpgsql add event trigger _retrial_drop;

-- Returns what has been committed since a snapshot. Transactions are ordered by their last writes: if one depends on
-- another, it has written after the other's commit.
create function information_schema._retrial_since(seen pg_snapshot) returns setof information_schema._retrial_log
language plpgsql stable set enable_seqscan = off set plan_cache_mode = force_generic_plan as $$
begin
    return query select * from (
        select * from information_schema._retrial_log where xid >= pg_snapshot_xmax(seen)
        union all
        select * from information_schema._retrial_log
        where xid = any (array(select x from pg_snapshot_xip(seen) x where pg_visible_in_snapshot(x, pg_current_snapshot())))
    ) log order by max(lsn) over (partition by xid), xid, lsn;
end $$;

-- True if a sequence fills a column, or one that it refers to. `path` stops at cycles of foreign keys.
create function information_schema._retrial_is_serial(relation oid, number int2, path oid[]) returns boolean
language plpgsql stable set plan_cache_mode = force_generic_plan as $$
begin
    -- pg_get_expr() would lock the table.
    return exists (select from pg_attribute where attrelid = relation and attnum = number and attidentity <> '')
        or exists (select from pg_attrdef where adrelid = relation and adnum = number
            and strpos(adbin::text, format(':funcid %s ', 'pg_catalog.nextval'::regproc::oid)) > 0)
        or (select coalesce(bool_or(
                information_schema._retrial_is_serial(confrelid, confkey[array_position(conkey, number)], path || oid)), false)
            from pg_constraint where conrelid = relation and contype = 'f' and number = any (conkey) and oid <> all (path));
end $$;

-- Describes the columns of a table, without a lock on it. A deferrable key is not unique at all times, so it is none.
create function information_schema._retrial_columns(relation oid)
returns table (root text, unlogged text, name text, type oid, is_key boolean, is_serial boolean)
language plpgsql stable set search_path = pg_catalog set plan_cache_mode = force_generic_plan as $$
declare
    top oid := coalesce(pg_partition_root(relation), relation);
begin
    return query select
        (select concat((select nullif(nspname, 'public') from pg_namespace where oid = relnamespace) || '.', relname)
            from pg_class where oid = top),
        (select oid::regclass::text from pg_class where oid = relation and relpersistence = 'u'),
        attname::text,
        (select coalesce(nullif(typbasetype, 0), oid) from pg_type where oid = atttypid),
        exists (select from pg_constraint where conrelid = top and contype = 'p' and not condeferrable and attnum = any (conkey)),
        information_schema._retrial_is_serial(top, attnum, '{}')
    from pg_attribute where attrelid = top and attnum > 0 and not attisdropped order by attnum;
end $$;
