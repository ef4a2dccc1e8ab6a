-- Copies the rows that have an id, once for each fresh id. Neither triggers nor foreign keys apply, so any order of tables works.
set session_replication_role = replica;
do $$
declare
    original text := convert_from(decode('{original}', 'hex'), 'UTF8');
    fresh json := convert_from(decode('{fresh}', 'hex'), 'UTF8');
    statement text;
begin
    for statement in
        select format('insert into %s (%s) overriding system value select %s
                from only %1$s old, json_array_elements_text($2) with ordinality fresh (id, number) where %4$s on conflict do nothing',
            attrelid::regclass, string_agg(quote_ident(attname), ', '),
            string_agg(format('(case when %s then fresh.id else (%s)::text end)::%s', has_id, other, type), ', '),
            string_agg(has_id, ' or '))
        from pg_attribute join pg_class on pg_class.oid = attrelid, format_type(atttypid, atttypmod) type, lateral (select
            case when original !~ '^[0-9]{1,7}$' or exists (
                    select from pg_constraint where conrelid = attrelid and contype in ('p', 'u', 'f') and attnum = any (conkey))
                then format('old.%I::text = $1', attname) else 'false' end has_id,
            format(case
                when not exists (select from pg_index where indrelid = attrelid and indisunique and indkey::text = attnum::text)
                    then 'old.%I'
                when type in ('integer', 'bigint')
                    then '(select greatest(max(%I), 1000000000) from %s) + row_number() over ()'
                when type = 'uuid' then 'md5(fresh.id || old.%I)'
                else 'fresh.number || old.%I::text' end, attname, attrelid::regclass) other) expressions
        where attrelid >= 16384 and relkind = 'r' and relnamespace <> 'information_schema'::regnamespace
            and attnum > 0 and not attisdropped and attgenerated = ''
        group by attrelid order by attrelid
    loop
        begin
            execute statement using original, fresh;
        exception when data_exception or integrity_constraint_violation then
            raise warning 'rows are not copied: %', sqlerrm;
        end;
    end loop;
end $$;
